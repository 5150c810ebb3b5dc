rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires
  interval: 1m
  input_series:
  - {series: 'holdfast_config_condition{condition="WitnessesReady",reason="AgentsSilent"}', values: '1x60'}
  alert_rule_test:
  - eval_time: 17m
    alertname: HoldfastWitnessAgentsFail
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: Witness agents are enabled, but some do not work.
        description: The condition WitnessesReady of the GuardConfig says which, and why.
- name: is silent otherwise
  interval: 1m
  input_series:
  - {series: 'holdfast_config_condition{condition="WitnessesReady",reason="Disabled"}', values: '1x60'}
  - {series: 'holdfast_config_condition{condition="WitnessesReady",reason="RollingOut"}', values: '1x60'}
  - {series: 'holdfast_config_condition{condition="WitnessesReady",reason="AgentsUnready"}', values: '1x60'}
  alert_rule_test:
  - eval_time: 45m
    alertname: HoldfastWitnessAgentsFail
    exp_alerts: []
