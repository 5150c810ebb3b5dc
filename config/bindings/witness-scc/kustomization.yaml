apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# On OpenShift, witness agents need the security context constraint privileged.
resources:
- binding.yaml
