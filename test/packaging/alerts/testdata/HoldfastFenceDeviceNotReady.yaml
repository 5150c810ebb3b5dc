rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: fires after 15 minutes
  interval: 1m
  input_series:
  - {series: 'holdfast_fence_device_ready{profile="rack",node="host-1",instance="a"}', values: '0x20'}
  - {series: 'holdfast_fence_device_ready{profile="rack",node="host-2",instance="a"}', values: '1x20'}
  alert_rule_test:
  - eval_time: 16m
    alertname: HoldfastFenceDeviceNotReady
    exp_alerts:
    - exp_labels: {severity: warning, profile: rack, node: host-1}
      exp_annotations:
        summary: Node host-1 cannot be fenced.
        description: FencingProfile rack has no device for it that works. If the node is lost, its pods are held and not moved.
- name: is silent when the device answers again
  interval: 1m
  input_series:
  - {series: 'holdfast_fence_device_ready{profile="rack",node="host-1",instance="a"}', values: '0x10 1x10'}
  alert_rule_test:
  - eval_time: 10m
    alertname: HoldfastFenceDeviceNotReady
    exp_alerts: []
  - eval_time: 20m
    alertname: HoldfastFenceDeviceNotReady
    exp_alerts: []
