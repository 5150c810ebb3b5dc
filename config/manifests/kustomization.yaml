apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# What `make bundle` turns into the ClusterServiceVersion and the files beside it: config/default without config/witness and config/flowcontrol, which a bundle
# cannot bring. The Roles come from ./roles.
resources:
- bases/holdfast.clusterserviceversion.yaml
- ../operator
- ../samples
patches:
- target: {kind: Role}
  patch: |-
    $patch: delete
    kind: Role
    metadata: {name: any}
- target: {kind: RoleBinding}
  patch: |-
    $patch: delete
    kind: RoleBinding
    metadata: {name: any}
- target: {kind: ServiceAccount, name: holdfast-(fencer|canary)}
  patch: |-
    $patch: delete
    kind: ServiceAccount
    metadata: {name: any}
# The samples prefill the forms of OpenShift's console. A form also fills in the defaults below an object that is absent,
# and so turns its feature on, unless the example has null there.
- target: {kind: GuardedStatefulApp}
  patch: |-
    - {op: add, path: /spec/connections, value: {recycle: null}}
    - {op: add, path: /spec/onHostLoss/restorePoint, value: null}
- target: {kind: FencingProfile}
  patch: |-
    - {op: add, path: /spec/drills, value: null}
- target: {kind: GuardConfig}
  patch: |-
    - {op: add, path: /spec/witness, value: {watchdog: null}}
# Nobody may attest with a reason that they have not written.
- target: {kind: HostAttestation}
  patch: |-
    - {op: replace, path: /spec/reason, value: ""}
