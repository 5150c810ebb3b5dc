apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# These FlowSchemas give Holdfast's requests priority at an overloaded API server. They are part of config/default. An
# OLM bundle cannot contain them, so with OLM apply them yourself:
# kubectl kustomize config/flowcontrol | sed 's/holdfast-system/NAMESPACE/g' | kubectl apply --server-side -f -
resources:
- flow_schemas.yaml
# Holdfast works without them, and some platforms refuse them. hack/deploy applies them apart, by this label.
labels:
- pairs: {app.kubernetes.io/component: flow-control}
