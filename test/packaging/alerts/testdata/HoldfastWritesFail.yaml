rule_files: [rules.yaml]
evaluation_interval: 30s
tests:
- name: fires while a write keeps failing, and not for one that has failed for a moment
  interval: 30s
  input_series:
  - {series: 'holdfast_failed_writes_total{action="OpenIncident",instance="a"}', values: '1+3x10 31x10'}
  - {series: 'holdfast_failed_writes_total{action="DeletePod",instance="a"}', values: '1 3x20'}
  alert_rule_test:
  - eval_time: 4m
    alertname: HoldfastWritesFail
    exp_alerts:
    - exp_labels: {severity: critical, action: OpenIncident}
      exp_annotations:
        summary: The API server keeps refusing a write of Holdfast (OpenIncident).
        description: The events with the reason WriteRefused name the node, and the webhook or policy.
  - eval_time: 8m
    alertname: HoldfastWritesFail
    exp_alerts: []
