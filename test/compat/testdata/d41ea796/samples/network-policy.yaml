# Admits the probes of Holdfast to pods that other NetworkPolicies isolate already.
# Do not apply it to other pods: it would be their first policy, and shut all their clients out.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: holdfast-probes
  namespace: shop
spec:
  # Copy the podSelector of the policy that isolates the application.
  podSelector:
    matchLabels: {app.kubernetes.io/name: orders-db}
  policyTypes: [Ingress]
  ingress:
  - from:
    # The managers.
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: holdfast-system}
      podSelector:
        matchLabels: {app.kubernetes.io/name: holdfast, app.kubernetes.io/component: manager}
    # The agents, if you use them.
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: holdfast-witness}
      podSelector:
        matchLabels: {app.kubernetes.io/name: holdfast, app.kubernetes.io/component: witness}
    # Agents use the network of their host, and most network plugins cannot tell them from it. Add the addresses from
    # which your hosts reach pods on other hosts. This admits every process on these hosts.
    # - ipBlock: {cidr: 192.0.2.0/24}
