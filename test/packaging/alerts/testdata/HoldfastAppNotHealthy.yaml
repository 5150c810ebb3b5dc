rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires for probes that fail, and for pods that never start
  interval: 1m
  input_series:
  - {series: 'holdfast_app_condition{namespace="shop",app="ledger",node="node-3",mode="Enforce",condition="ApplicationHealthy",status="False",reason="ProbesFail"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="ledger",mode="Enforce",condition="Ready",status="False",reason="NotAllWell"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="queue",mode="Enforce",condition="ApplicationHealthy",status="Unknown",reason="NotProbed"}', values: '1x15'}
  alert_rule_test:
  - eval_time: 11m
    alertname: HoldfastAppNotHealthy
    exp_alerts:
    - exp_labels: {severity: warning, namespace: shop, app: ledger, node: node-3}
      exp_annotations:
        summary: App shop/ledger has not been healthy for ten minutes.
        description: A pod fails its probes, or does not start. The app's condition ApplicationHealthy says more. To read it, run kubectl describe gsa ledger -n shop
    - exp_labels: {severity: warning, namespace: shop, app: queue}
      exp_annotations:
        summary: App shop/queue has not been healthy for ten minutes.
        description: A pod fails its probes, or does not start. The app's condition ApplicationHealthy says more. To read it, run kubectl describe gsa queue -n shop
- name: is silent otherwise
  interval: 1m
  input_series:
  - {series: 'holdfast_app_condition{namespace="shop",app="healthy",mode="Enforce",condition="ApplicationHealthy",status="True",reason="ProbesPass"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="observed",mode="Observe",condition="ApplicationHealthy",status="False",reason="ProbesFail"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="starts",mode="Enforce",condition="ApplicationHealthy",status="Unknown",reason="NotProbed"}', values: '_x8 1x7'}
  - {series: 'holdfast_app_condition{namespace="shop",app="scaled-to-zero",mode="Enforce",condition="ApplicationHealthy",status="Unknown",reason="NotProbed"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="scaled-to-zero",mode="Enforce",condition="Ready",status="True",reason="AllWell"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="gone",mode="Enforce",condition="ApplicationHealthy",status="Unknown",reason="NotProbed"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="gone",mode="Enforce",condition="Accepted",status="False",reason="WorkloadMissing"}', values: '1x15'}
  alert_rule_test:
  - eval_time: 15m
    alertname: HoldfastAppNotHealthy
    exp_alerts: []
