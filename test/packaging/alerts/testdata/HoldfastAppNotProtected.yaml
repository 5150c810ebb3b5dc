rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires although the reason changes
  interval: 1m
  input_series:
  - {series: 'holdfast_app_condition{namespace="shop",app="ledger",mode="Enforce",condition="Protected",status="Unknown",reason="Pending"}', values: '1x5 stale'}
  - {series: 'holdfast_app_condition{namespace="shop",app="ledger",mode="Enforce",condition="Protected",status="False",reason="WorkloadMissing"}', values: '_x6 1x10'}
  alert_rule_test:
  - eval_time: 11m
    alertname: HoldfastAppNotProtected
    exp_alerts:
    - exp_labels: {severity: warning, namespace: shop, app: ledger}
      exp_annotations:
        summary: App shop/ledger is in mode Enforce, but is not protected.
        description: Its pods may get a second writer, or not move when their node dies. Its condition Protected says why. To read it, run kubectl describe gsa ledger -n shop
- name: is silent otherwise
  interval: 1m
  input_series:
  - {series: 'holdfast_app_condition{namespace="shop",app="a",mode="Enforce",condition="Protected",status="True",reason="PoliciesEffective"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="a",mode="Enforce",condition="Held",status="False",reason="NothingHeld"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="b",mode="Observe",condition="Protected",status="False",reason="ModeObserve"}', values: '1x15'}
  - {series: 'holdfast_app_condition{namespace="shop",app="c",mode="Enforce",condition="Protected",status="False",reason="PodsUnlabelled"}', values: '_x8 1x7'}
  alert_rule_test:
  - eval_time: 15m
    alertname: HoldfastAppNotProtected
    exp_alerts: []
