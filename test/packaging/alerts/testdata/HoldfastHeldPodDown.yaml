rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires after 2 minutes
  interval: 1m
  input_series:
  - {series: 'holdfast_held_pods_down{namespace="shop",app="ledger",node="node-3",instance="a"}', values: '0 1x10'}
  - {series: 'holdfast_held_pods_down{namespace="shop",app="queue",instance="a"}', values: '0x10'}
  alert_rule_test:
  - eval_time: 4m
    alertname: HoldfastHeldPodDown
    exp_alerts:
    - exp_labels: {severity: critical, namespace: shop, app: ledger, node: node-3}
      exp_annotations:
        summary: Pods of shop/ledger are held on node node-3, and do not serve.
        description: They neither serve nor move to another node. 1 are down. To see what to do, run kubectl describe gsa ledger -n shop
- name: is silent during a failover
  interval: 1m
  input_series:
  - {series: 'holdfast_held_pods_down{namespace="shop",app="ledger",node="node-3",instance="a"}', values: '0 1 0x10'}
  alert_rule_test:
  - eval_time: 2m
    alertname: HoldfastHeldPodDown
    exp_alerts: []
  - eval_time: 4m
    alertname: HoldfastHeldPodDown
    exp_alerts: []
