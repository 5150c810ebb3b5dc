rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires
  interval: 1m
  input_series:
  - {series: 'holdfast_leader{instance="a"}', values: '1x60'}
  - {series: 'controller_runtime_reconcile_errors_total{instance="a",controller="witness"}', values: '0+1x60'}
  - {series: 'controller_runtime_reconcile_total{instance="a",controller="witness",result="error"}', values: '0+1x60'}
  alert_rule_test:
  - eval_time: 27m
    alertname: HoldfastControllerFails
    exp_alerts:
    - exp_labels: {severity: warning, controller: witness}
      exp_annotations:
        summary: The controller witness of Holdfast keeps failing, or hangs.
        description: The statuses that it writes may be outdated, and so may the metrics and alerts that rest on them.
- name: is silent otherwise
  interval: 1m
  input_series:
  - {series: 'holdfast_leader{instance="a"}', values: '1x60'}
  - {series: 'controller_runtime_reconcile_errors_total{instance="a",controller="witness"}', values: '0+1x60'}
  - {series: 'controller_runtime_reconcile_total{instance="a",controller="witness",result="success"}', values: '0+9x60'}
  - {series: 'workqueue_longest_running_processor_seconds{instance="another",controller="theirs"}', values: '0+60x60'}
  alert_rule_test:
  - eval_time: 45m
    alertname: HoldfastControllerFails
    exp_alerts: []
