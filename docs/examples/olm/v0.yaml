# Installs Holdfast for all namespaces with OLM v0. The CatalogSource needs the name of your registry.
apiVersion: v1
kind: Namespace
metadata: {name: holdfast-system, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: operators.coreos.com/v1alpha1
kind: CatalogSource
metadata: {name: holdfast, namespace: holdfast-system}
spec:
  sourceType: grpc
  image: REGISTRY/catalog:v0.11.0
  grpcPodConfig: {securityContextConfig: restricted}
---
apiVersion: operators.coreos.com/v1
kind: OperatorGroup
metadata: {name: holdfast, namespace: holdfast-system}
spec: {}
---
apiVersion: operators.coreos.com/v1alpha1
kind: Subscription
metadata: {name: holdfast, namespace: holdfast-system}
spec: {channel: candidate-v0, name: holdfast, source: holdfast, sourceNamespace: holdfast-system}
