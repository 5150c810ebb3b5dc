rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires when a refusal lasts
  interval: 1m
  input_series:
  - {series: 'holdfast_dry_runs_refused{namespace="shop",app="db",mode="Enforce",instance="a"}', values: '1x8'}
  - {series: 'holdfast_dry_runs_refused{namespace="shop",app="db",mode="Enforce",instance="b"}', values: '1x8'}
  alert_rule_test:
  - eval_time: 6m
    alertname: HoldfastDryRunsRefused
    exp_alerts:
    - exp_labels: {severity: warning, namespace: shop, app: db}
      exp_annotations:
        summary: The cluster refuses writes that a failover of shop/db needs.
        description: The app's finding WriteRefused names the webhook or policy, and the remedy. To read it, run kubectl describe gsa db -n shop
- name: is silent for a short refusal, and for an app that is only observed
  interval: 1m
  input_series:
  - {series: 'holdfast_dry_runs_refused{namespace="shop",app="db",mode="Enforce"}', values: '_x3 1x4'}
  - {series: 'holdfast_dry_runs_refused{namespace="shop",app="queue",mode="Observe"}', values: '1x8'}
  alert_rule_test:
  - eval_time: 6m
    alertname: HoldfastDryRunsRefused
    exp_alerts: []
