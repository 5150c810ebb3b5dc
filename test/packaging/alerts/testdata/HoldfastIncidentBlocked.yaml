rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires when an approval is awaited
  interval: 1m
  input_series:
  - {series: 'holdfast_incident_blocked{incident="host-3-a-1",node="host-3",reason="AwaitingApproval",instance="a"}', values: '_ 1x5'}
  - {series: 'holdfast_incident_blocked{incident="host-3-a-1",node="host-3",reason="AwaitingApproval",instance="b"}', values: '_ 1x5'}
  alert_rule_test:
  - eval_time: 3m
    alertname: HoldfastIncidentBlocked
    exp_alerts:
    - exp_labels: {severity: critical, incident: host-3-a-1, node: host-3, reason: AwaitingApproval}
      exp_annotations:
        summary: The incident of node host-3 waits for a person (AwaitingApproval).
        description: The incident does not go on by itself. To see what to do, run kubectl describe hi host-3-a-1
- name: is silent when it goes on within a minute
  interval: 1m
  input_series:
  - {series: 'holdfast_incident_blocked{incident="host-3-a-1",node="host-3",reason="AwaitingApproval",instance="a"}', values: '_ 1 stale'}
  alert_rule_test:
  - eval_time: 1m
    alertname: HoldfastIncidentBlocked
    exp_alerts: []
  - eval_time: 2m
    alertname: HoldfastIncidentBlocked
    exp_alerts: []
  - eval_time: 3m
    alertname: HoldfastIncidentBlocked
    exp_alerts: []
- name: is silent while an incident goes on by itself
  interval: 1m
  input_series:
  - {series: 'holdfast_open_incidents{step="Fencing"}', values: '1x5'}
  alert_rule_test:
  - eval_time: 5m
    alertname: HoldfastIncidentBlocked
    exp_alerts: []
- name: is silent for a host that stays off, which has an alert of its own
  interval: 1m
  input_series:
  - {series: 'holdfast_incident_blocked{incident="host-3-a-1",node="host-3",reason="HostStaysOff",instance="a"}', values: '_ 1x5'}
  alert_rule_test:
  - eval_time: 3m
    alertname: HoldfastIncidentBlocked
    exp_alerts: []
