rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires from a failed drill until one has passed
  interval: 1m
  input_series:
  - {series: 'holdfast_drill_failed{profile="rack",instance="a"}', values: '0 1 1 0'}
  - {series: 'holdfast_drill_failed{profile="rack",instance="b"}', values: '0 1 1 0'}
  alert_rule_test:
  - eval_time: 1m
    alertname: HoldfastDrillFailed
    exp_alerts:
    - exp_labels: {severity: warning, profile: rack}
      exp_annotations:
        summary: A drill of FencingProfile rack has failed.
        description: A fence device is wrong or broken, or the node has not come back. The node may be off.
  - eval_time: 3m
    alertname: HoldfastDrillFailed
    exp_alerts: []
