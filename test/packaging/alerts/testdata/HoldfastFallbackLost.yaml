rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires
  interval: 1m
  input_series:
  - {series: 'holdfast_if_host_goes_dark{namespace="shop",app="db",mode="Enforce",outcome="Moves"}', values: '1 stale'}
  - {series: 'holdfast_if_host_goes_dark{namespace="shop",app="db",mode="Enforce",outcome="StaysHeld"}', values: '_ 1x60'}
  alert_rule_test:
  - eval_time: 32m
    alertname: HoldfastFallbackLost
    exp_alerts:
    - exp_labels: {severity: warning, namespace: shop, app: db}
      exp_annotations:
        summary: App shop/db would no longer move if its node died together with its BMC.
        description: It would have within the last week. The field status.ifHostGoesDark of the app says what is missing. To read it, run kubectl describe gsa db -n shop
- name: is silent otherwise
  interval: 1m
  input_series:
  - {series: 'holdfast_if_host_goes_dark{namespace="shop",app="db",mode="Enforce",outcome="StaysHeld"}', values: '1x60'}
  alert_rule_test:
  - eval_time: 45m
    alertname: HoldfastFallbackLost
    exp_alerts: []
