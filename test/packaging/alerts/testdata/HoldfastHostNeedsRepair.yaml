rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires for a host that stays off
  interval: 1m
  input_series:
  - {series: 'holdfast_incident_blocked{incident="host-3-a-1",node="host-3",reason="HostStaysOff",instance="a"}', values: '_ 1x5'}
  - {series: 'holdfast_incident_blocked{incident="host-3-a-1",node="host-3",reason="HostStaysOff",instance="b"}', values: '_ 1x5'}
  alert_rule_test:
  - eval_time: 3m
    alertname: HoldfastHostNeedsRepair
    exp_alerts:
    - exp_labels: {severity: warning, incident: host-3-a-1, node: host-3, reason: HostStaysOff}
      exp_annotations:
        summary: Node host-3 does not come back without a person (HostStaysOff).
        description: Its applications may be serving. To see what to do, run kubectl describe hi host-3-a-1
- name: is silent for an application without a successor, which is critical
  interval: 1m
  input_series:
  - {series: 'holdfast_incident_blocked{incident="host-3-a-1",node="host-3",reason="NoSuccessor",instance="a"}', values: '_ 1x5'}
  alert_rule_test:
  - eval_time: 3m
    alertname: HoldfastHostNeedsRepair
    exp_alerts: []
