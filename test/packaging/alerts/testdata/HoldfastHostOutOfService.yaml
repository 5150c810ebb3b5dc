rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires when a fenced host stays away
  interval: 1m
  input_series:
  - {series: 'holdfast_vacated_nodes{instance="a"}', values: '0 1x20'}
  - {series: 'holdfast_vacated_nodes{instance="b"}', values: '0 1x20'}
  alert_rule_test:
  - eval_time: 15m
    alertname: HoldfastHostOutOfService
    exp_alerts: []
  - eval_time: 17m
    alertname: HoldfastHostOutOfService
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: 'Fenced nodes that have not come back: 1.'
        description: Holdfast has switched them off and released their pods. They take no new pods. To see what to do, run kubectl get hi -o wide
- name: is silent while a host is being fenced
  interval: 1m
  input_series:
  - {series: 'holdfast_open_incidents{instance="a", step="Fencing"}', values: '1x20'}
  - {series: 'holdfast_vacated_nodes{instance="a"}', values: '0x20'}
  alert_rule_test:
  - eval_time: 17m
    alertname: HoldfastHostOutOfService
    exp_alerts: []
