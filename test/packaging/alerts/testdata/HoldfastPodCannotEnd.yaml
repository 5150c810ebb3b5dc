rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires when a pod stays stuck
  interval: 1m
  input_series:
  - {series: 'holdfast_pods_cannot_end{namespace="shop",app="db",node="node-3",instance="a"}', values: '_ 1x5'}
  - {series: 'holdfast_pods_cannot_end{namespace="shop",app="db",node="node-3",instance="b"}', values: '_ 1x5'}
  alert_rule_test:
  - eval_time: 4m
    alertname: HoldfastPodCannotEnd
    exp_alerts:
    - exp_labels: {severity: critical, namespace: shop, app: db, node: node-3}
      exp_annotations:
        summary: A pod of shop/db cannot leave its node.
        description: The node's path to the storage probably hangs. To see what to do, run kubectl describe gsa db -n shop
- name: is silent when the pod ends or its host is fenced soon
  interval: 1m
  input_series:
  - {series: 'holdfast_pods_cannot_end{namespace="shop",app="db",node="node-3",instance="a"}', values: '_ 1 1 stale'}
  alert_rule_test:
  - eval_time: 4m
    alertname: HoldfastPodCannotEnd
    exp_alerts: []
