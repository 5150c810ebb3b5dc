rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires when a leader last looked 8 minutes ago
  interval: 1m
  input_series:
  - {series: 'holdfast_last_observed_timestamp_seconds{instance="a"}', values: '0 60x15'}
  alert_rule_test:
  - eval_time: 9m
    alertname: HoldfastNobodyLooks
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: No Holdfast manager looks after the guarded apps any more.
        description: A manager may lead, but does not write that it looks. The loss of a node may go unnoticed.
- name: is silent while a leader looks each minute
  interval: 1m
  input_series:
  - {series: 'holdfast_last_observed_timestamp_seconds{instance="a"}', values: '0+60x15'}
  alert_rule_test:
  - eval_time: 15m
    alertname: HoldfastNobodyLooks
    exp_alerts: []
- name: is silent while the cache of one replica is old
  interval: 1m
  input_series:
  - {series: 'holdfast_last_observed_timestamp_seconds{instance="a"}', values: '0+60x15'}
  - {series: 'holdfast_last_observed_timestamp_seconds{instance="b"}', values: '0x15'}
  alert_rule_test:
  - eval_time: 15m
    alertname: HoldfastNobodyLooks
    exp_alerts: []
