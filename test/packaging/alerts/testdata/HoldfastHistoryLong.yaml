rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires
  interval: 1m
  input_series:
  - {series: 'holdfast_config_condition{condition="HistoryFits",status="False"}', values: '1x60'}
  alert_rule_test:
  - eval_time: 17m
    alertname: HoldfastHistoryLong
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: Holdfast keeps too many closed incidents.
        description: With more of them, no node might be fenced. Lower spec.incidentRetention of the GuardConfig.
- name: is silent otherwise
  interval: 1m
  input_series:
  - {series: 'holdfast_config_condition{condition="HistoryFits",status="True"}', values: '1x60'}
  alert_rule_test:
  - eval_time: 45m
    alertname: HoldfastHistoryLong
    exp_alerts: []
