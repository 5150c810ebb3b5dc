rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires
  interval: 1m
  input_series:
  - {series: 'holdfast_fence_method_broken_nodes{profile="rack",method="pdu"}', values: '2x60'}
  alert_rule_test:
  - eval_time: 17m
    alertname: HoldfastFenceMethodBroken
    exp_alerts:
    - exp_labels: {severity: warning, profile: rack, method: pdu}
      exp_annotations:
        summary: Method pdu of FencingProfile rack does not work for some nodes.
        description: Another method can still fence them. The field status.otherMethods of the profile says what is wrong.
- name: is silent otherwise
  interval: 1m
  input_series:
  - {series: 'holdfast_fence_method_broken_nodes{profile="rack",method="pdu"}', values: '_x35 2x25'}
  alert_rule_test:
  - eval_time: 45m
    alertname: HoldfastFenceMethodBroken
    exp_alerts: []
