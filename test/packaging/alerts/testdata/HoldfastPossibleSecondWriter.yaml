rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires once at the first scrape, and ends with the incident
  interval: 1m
  input_series:
  - {series: 'holdfast_proof_refuted{incident="host-3-a-1",node="host-3",instance="a"}', values: '_ 1 1 stale'}
  - {series: 'holdfast_proof_refuted{incident="host-3-a-1",node="host-3",instance="b"}', values: '_ 1 1 stale'}
  alert_rule_test:
  - eval_time: 1m
    alertname: HoldfastPossibleSecondWriter
    exp_alerts:
    - exp_labels: {severity: critical, incident: host-3-a-1, node: host-3}
      exp_annotations:
        summary: Node host-3 was declared dead but runs, so two pods may write to one volume.
        description: Data can be damaged for as long as the node runs. To see what to do, run kubectl describe hi host-3-a-1
  - eval_time: 3m
    alertname: HoldfastPossibleSecondWriter
    exp_alerts: []
- name: is silent for an incident whose proof stands
  interval: 1m
  input_series:
  - {series: 'holdfast_host_verdict{incident="host-3-a-1",node="host-3",verdict="Lost"}', values: '1x5'}
  - {series: 'holdfast_open_incidents{step="Resolved"}', values: '1x5'}
  alert_rule_test:
  - eval_time: 5m
    alertname: HoldfastPossibleSecondWriter
    exp_alerts: []
