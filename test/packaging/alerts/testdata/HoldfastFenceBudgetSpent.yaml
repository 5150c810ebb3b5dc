rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires when two of two commands are used
  interval: 1m
  input_series:
  - {series: 'holdfast_fence_budget_used{instance="a"}', values: '1 2'}
  - {series: 'holdfast_fence_budget_allowed{instance="a"}', values: '2 2'}
  alert_rule_test:
  - eval_time: 1m
    alertname: HoldfastFenceBudgetSpent
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: The fence budget is spent.
        description: '2 nodes were powered off within the window. Until it has passed, Holdfast fences only nodes that are off already. To see whether an incident waits, run kubectl get hi -o wide'
- name: is silent while one is left
  interval: 1m
  input_series:
  - {series: 'holdfast_fence_budget_used{instance="a"}', values: '1 1'}
  - {series: 'holdfast_fence_budget_allowed{instance="a"}', values: '2 2'}
  alert_rule_test:
  - eval_time: 1m
    alertname: HoldfastFenceBudgetSpent
    exp_alerts: []
- name: is silent where nothing may be fenced
  interval: 1m
  input_series:
  - {series: 'holdfast_fence_budget_used{instance="a"}', values: '0 0'}
  - {series: 'holdfast_fence_budget_allowed{instance="a"}', values: '0 0'}
  alert_rule_test:
  - eval_time: 1m
    alertname: HoldfastFenceBudgetSpent
    exp_alerts: []
