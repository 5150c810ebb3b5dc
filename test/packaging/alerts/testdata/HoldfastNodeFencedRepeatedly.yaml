rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires from the third fence of one node
  interval: 1m
  input_series:
  - {series: 'holdfast_recent_fences{node="host-1",instance="a"}', values: '2 3'}
  - {series: 'holdfast_recent_fences{node="host-1",instance="b"}', values: '2 3'}
  - {series: 'holdfast_recent_fences{node="host-2",instance="a"}', values: '2 2'}
  alert_rule_test:
  - eval_time: 0m
    alertname: HoldfastNodeFencedRepeatedly
    exp_alerts: []
  - eval_time: 1m
    alertname: HoldfastNodeFencedRepeatedly
    exp_alerts:
    - exp_labels: {severity: warning, node: host-1}
      exp_annotations:
        summary: Node host-1 is fenced again and again.
        description: Holdfast has fenced it 3 times in 24 hours, and it still takes pods. Cordon it, and find out why it fails.
