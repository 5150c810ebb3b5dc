# Each alert has a section in docs/runbooks/alerts.md and a test in test/packaging/alerts.
# An alert about an app or an incident leaves the advice to its status, and ends with the command that shows it.
# Every replica reports what the API says, so the rules take the max or min of them, never the sum.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: holdfast
  namespace: holdfast-system
spec:
  groups:
  - name: holdfast
    rules:
    # Is an application affected now? Only if a node fails.
    - alert: HoldfastNobodyLeads
      expr: absent(holdfast_leader == 1)
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: No Holdfast manager leads.
        description: Pods that are held stay held, but no lost node is noticed or fenced.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastnobodyleads
    # Is an application affected now? Only if a node fails.
    - alert: HoldfastNobodyLooks
      # The leader says so every 30 s.
      expr: time() - max(holdfast_last_observed_timestamp_seconds) > 300
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: No Holdfast manager looks after the guarded apps any more.
        description: A manager may lead, but does not write that it looks. The loss of a node may go unnoticed.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastnobodylooks
    # Is an application affected now? Possibly.
    - alert: HoldfastPodHeld
      expr: sum by (node) (max by (node, namespace, app) (holdfast_held_pods)) > 0
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: Pods on node {{ $labels.node }} have been held for 15 minutes.
        description: The node is in trouble, and nothing proves that they have stopped. {{ $value }} are held. To see what to do, run kubectl get hi -o wide
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastpodheld
    # Is an application affected now? Yes.
    - alert: HoldfastHeldPodDown
      # A lost node is fenced within this time.
      expr: max by (namespace, app, node) (holdfast_held_pods_down) > 0
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: Pods of {{ $labels.namespace }}/{{ $labels.app }} are held on node {{ $labels.node }}, and do not serve.
        description: They neither serve nor move to another node. {{ $value }} are down. To see what to do, run kubectl describe gsa {{ $labels.app }} -n {{ $labels.namespace }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastheldpoddown
    # Is an application affected now? Yes.
    - alert: HoldfastHeldPodWithoutTraffic
      expr: max by (namespace, app, node) (holdfast_held_pods_without_traffic) > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: Pods of {{ $labels.namespace }}/{{ $labels.app }} are held, and get no traffic although they answer.
        description: The kubelet of {{ $labels.node }} does not report. To see what to do, run kubectl describe gsa {{ $labels.app }} -n {{ $labels.namespace }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastheldpodwithouttraffic
    # Is an application affected now? Only if a node fails.
    - alert: HoldfastAppNotProtected
      expr: max by (namespace, app) (holdfast_app_condition{mode="Enforce",condition="Protected",status!="True"})
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: App {{ $labels.namespace }}/{{ $labels.app }} is in mode Enforce, but is not protected.
        description: Its pods may get a second writer, or not move when their node dies. Its condition Protected says why. To read it, run kubectl describe gsa {{ $labels.app }} -n {{ $labels.namespace }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastappnotprotected
    # Is an application affected now? Yes.
    - alert: HoldfastAppNotHealthy
      # An app that is scaled to zero is Ready. HoldfastAppNotProtected has the app whose workload is gone.
      expr: >-
        max by (namespace, app, node) (holdfast_app_condition{mode="Enforce",condition="ApplicationHealthy",status!="True"})
        unless on (namespace, app) holdfast_app_condition{condition="Ready",status="True"}
        unless on (namespace, app) holdfast_app_condition{condition="Accepted",reason="WorkloadMissing"}
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: App {{ $labels.namespace }}/{{ $labels.app }} has not been healthy for ten minutes.
        description: A pod fails its probes, or does not start. The app's condition ApplicationHealthy says more. To read it, run kubectl describe gsa {{ $labels.app }} -n {{ $labels.namespace }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastappnothealthy
    # Is an application affected now? Only if a node fails.
    - alert: HoldfastAppWouldStayDown
      # Maintenance, action Hold and a manual approval are somebody's choice.
      # A forecast that has got worse beside a new incident counts only after half an hour, and so fires within the hour.
      expr: >-
        max by (namespace, app, reason, only_if_hung) (holdfast_if_host_dies{mode="Enforce",outcome="StaysHeld",reason!~"Maintenance|ActionHold|AwaitingApproval"}) > 0
        unless on (namespace, app) (
        max_over_time(holdfast_if_host_dies{outcome!="StaysHeld"}[30m])
        and on () (max_over_time(holdfast_host_verdict[5m]) unless on (incident) holdfast_host_verdict offset 30m))
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: >-
          App {{ $labels.namespace }}/{{ $labels.app }} would not come back if its node
          {{ if $labels.only_if_hung }}hung{{ else }}died{{ end }} ({{ $labels.reason }}).
          {{- if $labels.only_if_hung }} This does not hold for a loss of power.{{ end }}
        description: The field status.ifHostDies of the app says why. To read it, run kubectl describe gsa {{ $labels.app }} -n {{ $labels.namespace }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastappwouldstaydown
    # Is an application affected now? Yes, its data is at risk.
    - alert: HoldfastPossibleSecondWriter
      expr: max by (incident, node) (holdfast_proof_refuted) > 0
      labels: {severity: critical}
      annotations:
        summary: Node {{ $labels.node }} was declared dead but runs, so two pods may write to one volume.
        description: Data can be damaged for as long as the node runs. To see what to do, run kubectl describe hi {{ $labels.incident }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastpossiblesecondwriter
    # Is an application affected now? Often.
    - alert: HoldfastIncidentBlocked
      # HoldfastHostNeedsRepair has the reasons for which no application need be down.
      expr: max by (incident, node, reason) (holdfast_incident_blocked{reason!~"HostNeedsRepair|HostStaysOff"}) > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: The incident of node {{ $labels.node }} waits for a person ({{ $labels.reason }}).
        description: The incident does not go on by itself. To see what to do, run kubectl describe hi {{ $labels.incident }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/blocked.md#{{ $labels.reason | toLower }}
    # Is an application affected now? Often.
    - alert: HoldfastWritesFail
      # It also fires where no incident can say so: if the incident itself is refused, or a pod is to leave a healthy node.
      expr: sum by (action) (increase(holdfast_failed_writes_total[2m])) > 0
      for: 3m
      labels: {severity: critical}
      annotations:
        summary: The API server keeps refusing a write of Holdfast ({{ $labels.action }}).
        description: The events with the reason WriteRefused name the node, and the webhook or policy.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastwritesfail
    # Is an application affected now? Possibly.
    - alert: HoldfastHostNeedsRepair
      expr: max by (incident, node, reason) (holdfast_incident_blocked{reason=~"HostNeedsRepair|HostStaysOff"}) > 0
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: Node {{ $labels.node }} does not come back without a person ({{ $labels.reason }}).
        description: Its applications may be serving. To see what to do, run kubectl describe hi {{ $labels.incident }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/blocked.md#{{ $labels.reason | toLower }}
    # Is an application affected now? Yes.
    - alert: HoldfastPodCannotEnd
      expr: max by (namespace, app, node) (holdfast_pods_cannot_end) > 0
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: A pod of {{ $labels.namespace }}/{{ $labels.app }} cannot leave its node.
        description: The node's path to the storage probably hangs. To see what to do, run kubectl describe gsa {{ $labels.app }} -n {{ $labels.namespace }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastpodcannotend
    # Is an application affected now? Only if a node fails.
    - alert: HoldfastDryRunsRefused
      expr: max by (namespace, app) (holdfast_dry_runs_refused{mode!="Observe"}) > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: The cluster refuses writes that a failover of {{ $labels.namespace }}/{{ $labels.app }} needs.
        description: The app's finding WriteRefused names the webhook or policy, and the remedy. To read it, run kubectl describe gsa {{ $labels.app }} -n {{ $labels.namespace }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastdryrunsrefused
    # Is an application affected now? No, but a node may be off.
    - alert: HoldfastDrillFailed
      expr: max by (profile) (holdfast_drill_failed) > 0
      labels: {severity: warning}
      annotations:
        summary: A drill of FencingProfile {{ $labels.profile }} has failed.
        description: A fence device is wrong or broken, or the node has not come back. The node may be off.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastdrillfailed
    # Is an application affected now? Only if the node fails.
    - alert: HoldfastFenceDeviceNotReady
      expr: min by (profile, node) (holdfast_fence_device_ready) == 0
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: Node {{ $labels.node }} cannot be fenced.
        description: FencingProfile {{ $labels.profile }} has no device for it that works. If the node is lost, its pods are held and not moved.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastfencedevicenotready
    # Is an application affected now? Only if another node fails.
    - alert: HoldfastFenceBudgetSpent
      # A budget of 0 is a setting. It is not spent.
      expr: (max(holdfast_fence_budget_used) >= max(holdfast_fence_budget_allowed)) > 0
      labels: {severity: critical}
      annotations:
        summary: The fence budget is spent.
        description: '{{ $value }} nodes were powered off within the window. Until it has passed, Holdfast fences only nodes that are off already. To see whether an incident waits, run kubectl get hi -o wide'
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastfencebudgetspent
    # Is an application affected now? At each fence.
    - alert: HoldfastNodeFencedRepeatedly
      expr: max by (node) (holdfast_recent_fences) >= 3
      labels: {severity: warning}
      annotations:
        summary: Node {{ $labels.node }} is fenced again and again.
        description: Holdfast has fenced it {{ $value }} times in 24 hours, and it still takes pods. Cordon it, and find out why it fails.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastnodefencedrepeatedly
    # Is an application affected now? No, but a node is missing.
    - alert: HoldfastHostOutOfService
      # Nodes that come back by themselves do so within minutes.
      expr: max(holdfast_vacated_nodes) > 0
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: 'Fenced nodes that have not come back: {{ $value }}.'
        description: Holdfast has switched them off and released their pods. They take no new pods. To see what to do, run kubectl get hi -o wide
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfasthostoutofservice
    # Is an application affected now? Only if the node hangs.
    - alert: HoldfastHostNotObservable
      expr: min by (node) (holdfast_host_observable) == 0
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: Holdfast could not tell that node {{ $labels.node }} hangs.
        description: Port 10250 of the node does not answer a manager, and no witness agents answer. If the node hangs, its pods may be held and not moved.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfasthostnotobservable
    # Is an application affected now? Only if a node fails.
    - alert: HoldfastPoliciesNotProven
      # The leader proves them every 5 minutes.
      expr: time() - max(holdfast_policies_proven_timestamp_seconds) > 900
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: Holdfast's admission policies have not been proven for 15 minutes.
        description: The API server may let a held pod be deleted.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastpoliciesnotproven
    # Is an application affected now? Only if a node fails.
    - alert: HoldfastWitnessAgentsFail
      # The other reasons are a choice, a rollout, or a node that is down.
      expr: max(holdfast_config_condition{condition="WitnessesReady",reason=~"AgentsSilent|AllAgentsSilent|AgentsFailing|NamespaceMissing"})
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: Witness agents are enabled, but some do not work.
        description: The condition WitnessesReady of the GuardConfig says which, and why.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastwitnessagentsfail
    # Is an application affected now? Only if a node fails.
    - alert: HoldfastFenceMethodBroken
      expr: max by (profile, method) (holdfast_fence_method_broken_nodes) > 0
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: Method {{ $labels.method }} of FencingProfile {{ $labels.profile }} does not work for some nodes.
        description: Another method can still fence them. The field status.otherMethods of the profile says what is wrong.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastfencemethodbroken
    # Is an application affected now? Only if a node fails together with its BMC.
    - alert: HoldfastFallbackLost
      # HoldfastAppWouldStayDown has the app that would survive no loss of its node.
      expr: >-
        max by (namespace, app) (holdfast_if_host_goes_dark{mode="Enforce",outcome="StaysHeld"})
        and on (namespace, app) max_over_time(holdfast_if_host_goes_dark{outcome="Moves"}[7d])
        unless on (namespace, app) holdfast_if_host_dies{outcome="StaysHeld"}
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: App {{ $labels.namespace }}/{{ $labels.app }} would no longer move if its node died together with its BMC.
        description: It would have within the last week. The field status.ifHostGoesDark of the app says what is missing. To read it, run kubectl describe gsa {{ $labels.app }} -n {{ $labels.namespace }}
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastfallbacklost
    # Is an application affected now? Possibly.
    - alert: HoldfastControllerFails
      # A failing reconcile is repeated within 17 minutes. Other programs export these metrics too.
      expr: >-
        max by (controller) (
        (increase(controller_runtime_reconcile_errors_total[20m]) > sum without (result) (increase(controller_runtime_reconcile_total[20m])) / 2
        or workqueue_longest_running_processor_seconds > 300)
        and on (job, instance) holdfast_leader == 1)
      for: 25m
      labels: {severity: warning}
      annotations:
        summary: The controller {{ $labels.controller }} of Holdfast keeps failing, or hangs.
        description: The statuses that it writes may be outdated, and so may the metrics and alerts that rest on them.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfastcontrollerfails
    # Is an application affected now? Only if a node fails.
    - alert: HoldfastHistoryLong
      expr: max(holdfast_config_condition{condition="HistoryFits",status="False"})
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: Holdfast keeps too many closed incidents.
        description: With more of them, no node might be fenced. Lower spec.incidentRetention of the GuardConfig.
        runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/alerts.md#holdfasthistorylong
