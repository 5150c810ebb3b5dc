# Health checks for Argo CD, as a patch of its ConfigMap:
# kubectl -n argocd patch configmap argocd-cm --patch-file config/argocd/health.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
data:
  resource.customizations.health.guard.holdfast.dev_GuardedStatefulApp: &check |
    local status = obj.status or {}
    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    if conditions.Ready == nil or status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "waiting for the manager of Holdfast"}
    end
    for _, rule in ipairs({
      {"Stalled", "Degraded"},
      {"Blocked", "Degraded"},
      {"Held", "Degraded"},
      {"Reconciling", "Progressing"},
      {"Ready", "Healthy"},
    }) do
      local condition = conditions[rule[1]]
      if condition ~= nil and condition.status == "True" then
        return {status = rule[2], message = condition.message}
      end
    end
    return {status = "Progressing", message = conditions.Ready.message}
  resource.customizations.health.guard.holdfast.dev_FencingProfile: *check
  resource.customizations.health.guard.holdfast.dev_GuardConfig: *check
