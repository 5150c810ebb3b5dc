rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires when both replicas stand by
  interval: 1m
  input_series:
  - {series: 'holdfast_leader{instance="a"}', values: '1x3 0x10'}
  - {series: 'holdfast_leader{instance="b"}', values: '0x14'}
  alert_rule_test:
  - eval_time: 8m
    alertname: HoldfastNobodyLeads
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: No Holdfast manager leads.
        description: Pods that are held stay held, but no lost node is noticed or fenced.
- name: fires when no manager runs
  interval: 1m
  input_series: []
  alert_rule_test:
  - eval_time: 3m
    alertname: HoldfastNobodyLeads
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: No Holdfast manager leads.
        description: Pods that are held stay held, but no lost node is noticed or fenced.
- name: is silent while one replica leads
  interval: 1m
  input_series:
  - {series: 'holdfast_leader{instance="a"}', values: '0x10'}
  - {series: 'holdfast_leader{instance="b"}', values: '1x10'}
  alert_rule_test:
  - eval_time: 9m
    alertname: HoldfastNobodyLeads
    exp_alerts: []
- name: is silent while leadership changes
  interval: 1m
  input_series:
  - {series: 'holdfast_leader{instance="a"}', values: '1x3 0x10'}
  - {series: 'holdfast_leader{instance="b"}', values: '0x4 1x9'}
  alert_rule_test:
  - eval_time: 4m
    alertname: HoldfastNobodyLeads
    exp_alerts: []
  - eval_time: 9m
    alertname: HoldfastNobodyLeads
    exp_alerts: []
