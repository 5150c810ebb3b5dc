rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires when a host does not answer one of the replicas
  interval: 1m
  input_series:
  - {series: 'holdfast_host_observable{node="host-1",instance="a"}', values: '1x20'}
  - {series: 'holdfast_host_observable{node="host-1",instance="b"}', values: '0x20'}
  - {series: 'holdfast_host_observable{node="host-2",instance="a"}', values: '1x20'}
  alert_rule_test:
  - eval_time: 16m
    alertname: HoldfastHostNotObservable
    exp_alerts:
    - exp_labels: {severity: warning, node: host-1}
      exp_annotations:
        summary: Holdfast could not tell that node host-1 hangs.
        description: Port 10250 of the node does not answer a manager, and no witness agents answer. If the node hangs, its pods may be held and not moved.
- name: is silent when the host answers again
  interval: 1m
  input_series:
  - {series: 'holdfast_host_observable{node="host-1",instance="a"}', values: '0x10 1x10'}
  alert_rule_test:
  - eval_time: 10m
    alertname: HoldfastHostNotObservable
    exp_alerts: []
  - eval_time: 20m
    alertname: HoldfastHostNotObservable
    exp_alerts: []
