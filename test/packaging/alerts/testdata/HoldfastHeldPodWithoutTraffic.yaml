rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires
  interval: 1m
  input_series:
  - {series: 'holdfast_held_pods_without_traffic{namespace="shop",app="ledger",node="node-3",instance="a"}', values: '1x40'}
  alert_rule_test:
  - eval_time: 3m
    alertname: HoldfastHeldPodWithoutTraffic
    exp_alerts:
    - exp_labels: {severity: critical, namespace: shop, app: ledger, node: node-3}
      exp_annotations:
        summary: Pods of shop/ledger are held, and get no traffic although they answer.
        description: The kubelet of node-3 does not report. To see what to do, run kubectl describe gsa ledger -n shop
- name: is silent otherwise
  interval: 1m
  input_series:
  - {series: 'holdfast_held_pods_without_traffic{namespace="shop",app="ledger",node="node-3",instance="a"}', values: '_ _ 1 stale'}
  alert_rule_test:
  - eval_time: 3m
    alertname: HoldfastHeldPodWithoutTraffic
    exp_alerts: []
