rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires once for a node, after 15 minutes
  interval: 1m
  input_series:
  - {series: 'holdfast_held_pods{namespace="shop",app="ledger",node="node-3",instance="a"}', values: '0 2x20'}
  - {series: 'holdfast_held_pods{namespace="shop",app="ledger",node="node-3",instance="b"}', values: '0 2x20'}
  - {series: 'holdfast_held_pods{namespace="blog",app="wiki",node="node-3",instance="a"}', values: '0 1x20'}
  - {series: 'holdfast_held_pods{namespace="shop",app="queue",instance="a"}', values: '0x20'}
  alert_rule_test:
  - eval_time: 16m
    alertname: HoldfastPodHeld
    exp_alerts:
    - exp_labels: {severity: warning, node: node-3}
      exp_annotations:
        summary: Pods on node node-3 have been held for 15 minutes.
        description: The node is in trouble, and nothing proves that they have stopped. 3 are held. To see what to do, run kubectl get hi -o wide
- name: is silent when the host comes back in time
  interval: 1m
  input_series:
  - {series: 'holdfast_held_pods{namespace="shop",app="ledger",node="node-3",instance="a"}', values: '0 2x10 0x10'}
  alert_rule_test:
  - eval_time: 10m
    alertname: HoldfastPodHeld
    exp_alerts: []
  - eval_time: 20m
    alertname: HoldfastPodHeld
    exp_alerts: []
