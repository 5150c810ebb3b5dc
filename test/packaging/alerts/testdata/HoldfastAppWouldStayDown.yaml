rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires
  interval: 1m
  input_series:
  - {series: 'holdfast_if_host_dies{namespace="shop",app="ledger",mode="Enforce",outcome="StaysHeld",reason="PreventedByNeighbour"}', values: '1x40'}
  alert_rule_test:
  - eval_time: 35m
    alertname: HoldfastAppWouldStayDown
    exp_alerts:
    - exp_labels: {severity: warning, namespace: shop, app: ledger, reason: PreventedByNeighbour}
      exp_annotations:
        summary: App shop/ledger would not come back if its node died (PreventedByNeighbour).
        description: The field status.ifHostDies of the app says why. To read it, run kubectl describe gsa ledger -n shop
- name: says that it holds only for a hang
  interval: 1m
  input_series:
  - {series: 'holdfast_if_host_dies{namespace="shop",app="ledger",mode="Enforce",outcome="StaysHeld",reason="NoContrast",only_if_hung="true"}', values: '1x40'}
  alert_rule_test:
  - eval_time: 35m
    alertname: HoldfastAppWouldStayDown
    exp_alerts:
    - exp_labels: {severity: warning, namespace: shop, app: ledger, reason: NoContrast, only_if_hung: "true"}
      exp_annotations:
        summary: App shop/ledger would not come back if its node hung (NoContrast). This does not hold for a loss of power.
        description: The field status.ifHostDies of the app says why. To read it, run kubectl describe gsa ledger -n shop
- name: is silent for an hour about what a new incident explains
  interval: 1m
  input_series:
  - {series: 'holdfast_host_verdict{node="node-3",verdict="KubeletDown",incident="node-3-1"}', values: '_x5 1x70'}
  - {series: 'holdfast_if_host_dies{namespace="shop",app="ledger",mode="Enforce",outcome="Moves",reason="Fenced"}', values: '1x4 stale'}
  - {series: 'holdfast_if_host_dies{namespace="shop",app="ledger",mode="Enforce",outcome="StaysHeld",reason="NoContrast"}', values: '_x5 1x70'}
  - {series: 'holdfast_if_host_dies{namespace="shop",app="before",mode="Enforce",outcome="StaysHeld",reason="NoFencingMethod"}', values: '1x40 stale'}
  promql_expr_test:
  - eval_time: 31m
    expr: count by (app) (ALERTS{alertname="HoldfastAppWouldStayDown"})
    exp_samples: [{labels: '{app="before"}', value: 1}]
  alert_rule_test:
  - eval_time: 65m
    alertname: HoldfastAppWouldStayDown
    exp_alerts:
    - exp_labels: {severity: warning, namespace: shop, app: ledger, reason: NoContrast}
      exp_annotations:
        summary: App shop/ledger would not come back if its node died (NoContrast).
        description: The field status.ifHostDies of the app says why. To read it, run kubectl describe gsa ledger -n shop
- name: is silent otherwise
  interval: 1m
  input_series:
  - {series: 'holdfast_if_host_dies{namespace="shop",app="a",mode="Enforce",outcome="Moves",reason="Fenced"}', values: '1x40'}
  - {series: 'holdfast_if_host_dies{namespace="shop",app="b",mode="Observe",outcome="StaysHeld",reason="NoFencingMethod"}', values: '1x40'}
  - {series: 'holdfast_if_host_dies{namespace="shop",app="c",mode="Enforce",outcome="StaysHeld",reason="Maintenance"}', values: '1x40'}
  alert_rule_test:
  - eval_time: 35m
    alertname: HoldfastAppWouldStayDown
    exp_alerts: []
