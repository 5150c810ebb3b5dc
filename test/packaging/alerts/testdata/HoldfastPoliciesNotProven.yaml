rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires when the last proof is old
  interval: 1m
  input_series:
  - {series: 'holdfast_policies_proven_timestamp_seconds{instance="a"}', values: '0 60x25'}
  alert_rule_test:
  - eval_time: 19m
    alertname: HoldfastPoliciesNotProven
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: Holdfast's admission policies have not been proven for 15 minutes.
        description: The API server may let a held pod be deleted.
- name: fires when they were never proven
  interval: 1m
  input_series:
  - {series: 'holdfast_policies_proven_timestamp_seconds{instance="a"}', values: '0x25'}
  alert_rule_test:
  - eval_time: 18m
    alertname: HoldfastPoliciesNotProven
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: Holdfast's admission policies have not been proven for 15 minutes.
        description: The API server may let a held pod be deleted.
- name: is silent while they are proven every 5 minutes
  interval: 1m
  input_series:
  - {series: 'holdfast_policies_proven_timestamp_seconds{instance="a"}', values: '0x4 300x4 600x4 900x4 1200x4'}
  alert_rule_test:
  - eval_time: 15m
    alertname: HoldfastPoliciesNotProven
    exp_alerts: []
  - eval_time: 24m
    alertname: HoldfastPoliciesNotProven
    exp_alerts: []
