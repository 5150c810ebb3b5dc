apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  creationTimestamp: null
  labels:
    app.kubernetes.io/part-of: holdfast
  name: guardedstatefulapps.guard.holdfast.dev
spec:
  group: guard.holdfast.dev
  names:
    categories:
    - holdfast
    kind: GuardedStatefulApp
    listKind: GuardedStatefulAppList
    plural: guardedstatefulapps
    shortNames:
    - gsa
    singular: guardedstatefulapp
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.workload
      name: Workload
      type: string
    - jsonPath: .spec.mode
      name: Mode
      type: string
    - jsonPath: .status.conditions[?(@.type=="Protected")].status
      name: Protected
      type: string
    - jsonPath: .status.healthy
      name: Healthy
      type: string
    - jsonPath: .status.conditions[?(@.type=="Held")].status
      name: Held
      type: string
    - jsonPath: .status.verdict
      name: Verdict
      type: string
    - jsonPath: .status.host
      name: Host
      type: string
    - jsonPath: .status.since
      name: Since
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.ifHostDies.outcome
      name: If-Host-Dies
      type: string
    - jsonPath: .status.proof
      name: Proof
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="FencingReady")].status
      name: Fencing
      priority: 1
      type: string
    - jsonPath: .status.reason
      name: Reason
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          GuardedStatefulApp protects the volumes of one workload from a second writer. When a host fails, its pods are held
          until it is proven that they have stopped.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: GuardedStatefulAppSpec says which workload is guarded, and
              how Holdfast reacts to failures.
            properties:
              connections:
                description: Connections says how Holdfast treats client connections
                  to the app's running pods.
                properties:
                  recycle:
                    description: |-
                      Recycle ends some long-lived connections, so that new pods get load. It is off by default. It needs witness
                      agents with resetConnections (spec.witness of the GuardConfig).
                    properties:
                      after:
                        description: After lists the events that each start one round
                          of recycling.
                        items:
                          description: RecycleAfter is an event after which connections
                            are recycled.
                          enum:
                          - Failover
                          - ScaleOut
                          - HostReturn
                          type: string
                        maxItems: 3
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                      maxPercent:
                        default: 50
                        description: MaxPercent is the share of connections that a
                          round may end, counted when the round begins.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      perSecond:
                        default: 5
                        description: PerSecond is how many connections end in a second,
                          on all hosts together.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      ports:
                        description: |-
                          Ports are the pod ports that clients connect to, each a number or the name of a container port. Connections to
                          other ports and between the app's pods stay open.
                        items:
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                        maxItems: 8
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: 'a port is a number from 1 to 65535 or the name
                            of a container port: correct it, or take it out'
                          rule: 'self.all(p, type(p) == string ? p != '''' : p > 0
                            && p < 65536)'
                    required:
                    - after
                    - ports
                    type: object
                type: object
              excludeClaims:
                description: |-
                  ExcludeClaims names claims of the workload that are not guarded, such as a share that other workloads write to. A
                  name that ends in * stands for all names that begin like it.
                items:
                  maxLength: 253
                  pattern: ^[a-z0-9][-a-z0-9.]*\*?$
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: set
              health:
                default:
                  readiness: Use
                description: Health says how Holdfast checks that the application
                  serves.
                properties:
                  probes:
                    description: Probes may be left out. Holdfast then derives one
                      from each pod, and shows it in status.members[].derivedProbe.
                    items:
                      description: Probe checks the application directly. It connects
                        only to the pod's own address.
                      properties:
                        etcd:
                          description: DatabaseProbe succeeds when a database answers
                            in its own protocol that it serves. It needs no credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        failureThreshold:
                          default: 3
                          format: int32
                          maximum: 30
                          minimum: 1
                          type: integer
                        grpc:
                          description: GRPCProbe succeeds when grpc.health.v1.Health/Check
                            answers SERVING.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                            service:
                              maxLength: 253
                              type: string
                          required:
                          - port
                          type: object
                        httpGet:
                          description: HTTPProbe succeeds on a status from 200 to
                            399.
                          properties:
                            httpHeaders:
                              description: HTTPHeaders are sent with the request,
                                as by a probe of the kubelet.
                              items:
                                description: HTTPHeader is a header of a request.
                                properties:
                                  name:
                                    maxLength: 63
                                    pattern: ^[-A-Za-z0-9]+$
                                    type: string
                                  value:
                                    maxLength: 256
                                    pattern: ^[^\x00-\x1f\x7f]*$
                                    type: string
                                required:
                                - name
                                - value
                                type: object
                              maxItems: 8
                              type: array
                              x-kubernetes-list-type: atomic
                            path:
                              default: /
                              maxLength: 1024
                              pattern: ^/
                              type: string
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                            scheme:
                              default: HTTP
                              enum:
                              - HTTP
                              - HTTPS
                              type: string
                          required:
                          - port
                          type: object
                        kafka:
                          description: DatabaseProbe succeeds when a database answers
                            in its own protocol that it serves. It needs no credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        mongodb:
                          description: DatabaseProbe succeeds when a database answers
                            in its own protocol that it serves. It needs no credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        mysql:
                          description: MySQL is for MariaDB too.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        name:
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        periodSeconds:
                          default: 2
                          format: int32
                          maximum: 300
                          minimum: 1
                          type: integer
                        postgresql:
                          description: DatabaseProbe succeeds when a database answers
                            in its own protocol that it serves. It needs no credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        redis:
                          description: Redis is for Valkey too.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        successThreshold:
                          default: 1
                          format: int32
                          maximum: 10
                          minimum: 1
                          type: integer
                        tcpSocket:
                          description: TCPProbe succeeds when the port accepts a connection.
                            With send or expect it succeeds when the answer comes.
                          properties:
                            expect:
                              description: Expect has to be in the answer. Without
                                it any answer will do.
                              maxLength: 256
                              type: string
                              x-kubernetes-validations:
                              - message: 'a backslash begins one of \r, \n, \t, \\
                                  and \xFF: correct the escape, or write \\ for a
                                  backslash'
                                rule: self.matches(r'^([^\\]|\\[rnt\\]|\\x[0-9A-Fa-f]{2})*$')
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                            send:
                              description: Send is sent first, for example PING\r\n.
                              maxLength: 256
                              type: string
                              x-kubernetes-validations:
                              - message: 'a backslash begins one of \r, \n, \t, \\
                                  and \xFF: correct the escape, or write \\ for a
                                  backslash'
                                rule: self.matches(r'^([^\\]|\\[rnt\\]|\\x[0-9A-Fa-f]{2})*$')
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified.
                              type: boolean
                          required:
                          - port
                          type: object
                        timeoutSeconds:
                          default: 1
                          format: int32
                          maximum: 60
                          minimum: 1
                          type: integer
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: 'a probe has exactly one of tcpSocket, httpGet, grpc,
                          postgresql, mysql, redis, mongodb, kafka and etcd: remove
                          the others'
                        rule: '[has(self.tcpSocket), has(self.httpGet), has(self.grpc),
                          has(self.postgresql), has(self.mysql), has(self.redis),
                          has(self.mongodb), has(self.kafka), has(self.etcd)].filter(x,
                          x).size() == 1'
                      - message: 'timeoutSeconds must not be longer than periodSeconds:
                          lower timeoutSeconds or raise periodSeconds'
                        rule: self.timeoutSeconds <= self.periodSeconds
                    maxItems: 8
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  readiness:
                    default: Use
                    description: |-
                      Readiness applies to a pod that its kubelet reports as ready, but that does not answer Holdfast. With Use, the
                      pod is not restarted. Set Ignore if the readiness probe says nothing about the application.
                    enum:
                    - Use
                    - Ignore
                    type: string
                  startupSeconds:
                    default: 120
                    description: StartupSeconds is how long failing probes do not
                      count after a start of the pod or of one of its containers.
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                type: object
              mode:
                default: Enforce
                description: |-
                  Mode says which actions Holdfast takes for an app. Enforce fences hosts and moves pods. Observe changes nothing, and
                  records what Enforce would have done. Shadow holds the pods of a failed host, and does not move them. Paused holds them
                  until the mode is changed.
                enum:
                - Enforce
                - Observe
                - Shadow
                - Paused
                type: string
              objectives:
                description: Objectives are the app's availability goals. Holdfast
                  checks the other settings against them.
                properties:
                  disruptionBudget:
                    default: None
                    description: |-
                      DisruptionBudget, if set to Managed, makes Holdfast maintain a PodDisruptionBudget that allows one eviction at a
                      time. Holdfast keeps none if another budget covers the pods.
                    enum:
                    - None
                    - Managed
                    type: string
                  recoverWithinSeconds:
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                type: object
              onApplicationFailure:
                default:
                  action: None
                description: OnApplicationFailure says what to do when an application
                  fails on a host whose kubelet reports.
                properties:
                  action:
                    default: None
                    enum:
                    - None
                    - Restart
                    - Migrate
                    type: string
                  afterSeconds:
                    default: 60
                    format: int32
                    maximum: 86400
                    minimum: 5
                    type: integer
                  limit:
                    default:
                      count: 1
                      windowSeconds: 3600
                    description: Limit bounds how often an action may be taken in
                      a sliding window.
                    properties:
                      count:
                        default: 1
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      windowSeconds:
                        default: 3600
                        format: int32
                        maximum: 604800
                        minimum: 60
                        type: integer
                    type: object
                  whenPodCannotEnd:
                    default: Wait
                    description: |-
                      WhenPodCannotEnd says what to do if a pod on the host outlasts its grace period, or leaves its volume mounted, as
                      happens when the path to the storage hangs. The host is fenced only if all apps on it say Fence.
                    enum:
                    - Wait
                    - Fence
                    type: string
                type: object
              onHostLoss:
                default:
                  action: FenceAndMigrate
                description: OnHostLoss says what to do with a host that shows no
                  sign of life.
                properties:
                  action:
                    default: FenceAndMigrate
                    enum:
                    - FenceAndMigrate
                    - Hold
                    type: string
                  approval:
                    default: Automatic
                    enum:
                    - Automatic
                    - Manual
                    type: string
                  confirmAfterSeconds:
                    default: 15
                    description: ConfirmAfterSeconds is how long every source must
                      be silent before a host whose power reads On is fenced.
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                  minimumProof:
                    default: PowerOff
                    description: MinimumProof is the weakest proof after which a host's
                      pods may be released.
                    enum:
                    - PowerOff
                    - SelfFenced
                    - Attested
                    type: string
                  restorePoint:
                    description: RestorePoint takes a snapshot of each volume of a
                      lost pod before the next pod starts. It is off by default.
                    properties:
                      keep:
                        default: 3
                        description: Keep is how many snapshots of each claim are
                          kept. Holdfast deletes its older ones.
                        format: int32
                        maximum: 10
                        minimum: 1
                        type: integer
                      volumeSnapshotClassName:
                        description: VolumeSnapshotClassName may be left out if the
                          volumes' driver has a default class.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: 'volumeSnapshotClassName must be the name of a
                            VolumeSnapshotClass: kubectl get volumesnapshotclasses
                            lists them. Leave it out for the default class'
                          rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                      withinSeconds:
                        default: 30
                        description: WithinSeconds is how long the next pod may wait
                          for the snapshots. After that it starts without them.
                        format: int32
                        maximum: 300
                        minimum: 1
                        type: integer
                    type: object
                type: object
              onIsolation:
                default:
                  whenNotServing: Hold
                description: OnIsolation says what to do with a host that is alive
                  but cannot be reached.
                properties:
                  whenNotServing:
                    default: Hold
                    description: WhenNotServing says what to do with a host that is
                      alive while its application does not serve.
                    enum:
                    - Hold
                    - Fence
                    type: string
                type: object
              onKubeletFailure:
                default:
                  traffic: Keep
                description: OnKubeletFailure says what to do when the kubelet is
                  down on a host that is alive.
                properties:
                  allowEvictionAfterSeconds:
                    description: |-
                      AllowEvictionAfterSeconds is how long the kubelet may be down before a drain may evict the pod although it serves. The
                      controller that owns the machine can then replace it. The pod serves on, and moves only once the machine is gone.
                      By default a pod that serves is never evicted from such a host.
                    format: int32
                    maximum: 2592000
                    minimum: 0
                    type: integer
                  repair:
                    default: None
                    description: |-
                      Repair, if set to RestartKubelet, allows the host's agent to restart a kubelet whose lease has expired. The agent
                      must reach the container runtime and the API server. One app on the host with this setting is enough. A kubelet is
                      restarted at most once in ten minutes.
                    enum:
                    - None
                    - RestartKubelet
                    type: string
                  traffic:
                    default: Keep
                    description: |-
                      Traffic says what happens to the pod's endpoint. Keep restores it while the application's probes pass. Follow
                      leaves it to Kubernetes.
                    enum:
                    - Keep
                    - Follow
                    type: string
                  whenNotServing:
                    default: Hold
                    description: WhenNotServing says what to do with a host that is
                      alive while its application does not serve.
                    enum:
                    - Hold
                    - Fence
                    type: string
                type: object
              podSelector:
                description: PodSelector selects the pods by their labels, instead
                  of workloadRef. Pods without claims are left out.
                properties:
                  matchExpressions:
                    description: matchExpressions is a list of label selector requirements.
                      The requirements are ANDed.
                    items:
                      description: |-
                        A label selector requirement is a selector that contains values, a key, and an operator that
                        relates the key and values.
                      properties:
                        key:
                          description: key is the label key that the selector applies
                            to.
                          type: string
                        operator:
                          description: |-
                            operator represents a key's relationship to a set of values.
                            Valid operators are In, NotIn, Exists and DoesNotExist.
                          type: string
                        values:
                          description: |-
                            values is an array of string values. If the operator is In or NotIn,
                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                            the values array must be empty. This array is replaced during a strategic
                            merge patch.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - key
                      - operator
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  matchLabels:
                    additionalProperties:
                      type: string
                    description: |-
                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                    type: object
                type: object
                x-kubernetes-map-type: atomic
              workloadRef:
                description: |-
                  WorkloadReference names the guarded workload in the namespace of the GuardedStatefulApp: a StatefulSet, a Deployment, or
                  the custom resource of an operator. The pods of a custom resource are those with claims that it owns, directly or not.
                properties:
                  apiVersion:
                    description: APIVersion may be left out. Only its group is compared.
                    maxLength: 317
                    type: string
                  kind:
                    maxLength: 63
                    minLength: 1
                    type: string
                  name:
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - kind
                - name
                type: object
                x-kubernetes-validations:
                - message: 'kind must be StatefulSet, Deployment or the kind of an
                    operator''s resource: select other pods with podSelector'
                  rule: has(self.apiVersion) && self.apiVersion.contains('.') || !(self.kind.lowerAscii()
                    in ['daemonset', 'replicaset', 'job', 'cronjob', 'pod', 'sts',
                    'deploy'])
                - message: 'apiVersion must be apps/v1 for a StatefulSet or a Deployment,
                    or else that of the operator''s resource: correct it, or leave
                    it out'
                  rule: '!has(self.apiVersion) || self.apiVersion.contains(''.'')
                    || self.apiVersion == ''apps/v1'' && self.kind.lowerAscii() in
                    [''statefulset'', ''deployment'']'
            type: object
            x-kubernetes-validations:
            - message: set exactly one of workloadRef and podSelector
              rule: has(self.workloadRef) != has(self.podSelector)
            - message: 'workloadRef is immutable: delete this GuardedStatefulApp and
                create another'
              rule: has(self.workloadRef) == has(oldSelf.workloadRef) && (!has(self.workloadRef)
                || self.workloadRef == oldSelf.workloadRef)
            - message: 'podSelector is immutable: delete this GuardedStatefulApp and
                create another'
              rule: has(self.podSelector) == has(oldSelf.podSelector) && (!has(self.podSelector)
                || self.podSelector == oldSelf.podSelector)
            - message: 'onHostLoss.confirmAfterSeconds must be at least twice every
                health.probes[].periodSeconds: raise confirmAfterSeconds or lower
                periodSeconds'
              rule: '!has(self.health.probes) || self.health.probes.all(p, self.onHostLoss.confirmAfterSeconds
                >= 2 * p.periodSeconds)'
            - message: 'objectives.recoverWithinSeconds must be longer than onHostLoss.confirmAfterSeconds:
                raise recoverWithinSeconds or lower confirmAfterSeconds'
              rule: '!has(self.objectives) || !has(self.objectives.recoverWithinSeconds)
                || self.objectives.recoverWithinSeconds > self.onHostLoss.confirmAfterSeconds'
            - message: 'objectives.recoverWithinSeconds must not be shorter than health.startupSeconds:
                raise recoverWithinSeconds or lower startupSeconds'
              rule: '!has(self.objectives) || !has(self.objectives.recoverWithinSeconds)
                || self.objectives.recoverWithinSeconds >= self.health.startupSeconds'
            - message: 'objectives.disruptionBudget Managed needs workloadRef: create
                a PodDisruptionBudget yourself for pods of podSelector or of an operator''s
                resource'
              rule: '!has(self.objectives) || !has(self.objectives.disruptionBudget)
                || self.objectives.disruptionBudget != ''Managed'' || has(self.workloadRef)
                && self.workloadRef.kind.lowerAscii() in [''statefulset'', ''deployment'']
                && (!has(self.workloadRef.apiVersion) || self.workloadRef.apiVersion
                == ''apps/v1'')'
          status:
            default:
              observedGeneration: -1
            description: Status is written by the manager. Until then its observedGeneration
              is -1, so that Flux waits.
            properties:
              conditions:
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              connections:
                description: Connections is the state of recycling. It is present
                  while spec.connections.recycle is set.
                properties:
                  away:
                    description: |-
                      Away lists the hosts from which incidents released pods of the app. A host is removed when it runs such a pod
                      again.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  known:
                    description: Known lists the UIDs of the pods that are not new.
                      Size is the number of pods when all were ready.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  round:
                    description: Round is the most recent round.
                    properties:
                      after:
                        description: After is the event that started the round. Pods
                          are the pods that the event added.
                        enum:
                        - Failover
                        - ScaleOut
                        - HostReturn
                        type: string
                      because:
                        type: string
                      beganAt:
                        format: date-time
                        type: string
                      by:
                        description: By names the leader that began it.
                        type: string
                      ended:
                        format: int32
                        type: integer
                      endedAt:
                        description: EndedAt is when the round ended, and is absent
                          while it runs. Because says why it ended.
                        format: date-time
                        type: string
                      found:
                        format: int32
                        type: integer
                      hosts:
                        description: |-
                          Hosts is how many agents looked for connections. Found is how many connections they found, Limit how many they
                          may end, and Ended how many they began to end.
                        format: int32
                        type: integer
                      limit:
                        format: int32
                        type: integer
                      number:
                        description: Number counts the rounds of this app. A new leader
                          never continues a round of its predecessor.
                        format: int64
                        type: integer
                      pods:
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: atomic
                    required:
                    - after
                    - beganAt
                    - by
                    - number
                    type: object
                  size:
                    format: int32
                    type: integer
                  waits:
                    description: Waits says what the next round waits for. It is set
                      only while new pods call for a round.
                    type: string
                type: object
              evidence:
                description: Evidence lists the observations on which the verdict
                  is based.
                items:
                  description: EvidenceRecord is one observation on which a verdict
                    is based, with its source and time.
                  properties:
                    observedAt:
                      description: ObservedAt is the time of the reading. No decision
                        depends on it.
                      format: date-time
                      type: string
                    rank:
                      description: 'Rank says which part of the host the reading shows
                        to be alive: None, Kernel, Userspace or Writer.'
                      type: string
                    reading:
                      description: Reading is the finding in words, for example "stale
                        for 14s".
                      type: string
                    source:
                      description: Source is the name of the source, for example Lease,
                        KubeletPort, Application, Power, Cluster.
                      type: string
                  required:
                  - observedAt
                  - reading
                  - source
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              findings:
                description: Findings lists the problems that the condition PostureClean
                  reports, each with its remedy.
                items:
                  description: Finding is something that would make a failure worse.
                  properties:
                    fix:
                      description: Fix is a kubectl command that repairs it, ready
                        for a shell. It is empty if no single command does.
                      type: string
                    message:
                      type: string
                    reason:
                      description: Reason is a word in CamelCase, for example ReadinessProbeMissing.
                      type: string
                  required:
                  - message
                  - reason
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              healthy:
                description: Healthy counts the pods that pass their probes, as "passing/total".
                type: string
              host:
                type: string
              ifHostDies:
                description: IfHostDies is the worst of the members' forecasts. In
                  mode Observe it says what would happen in mode Enforce.
                properties:
                  host:
                    type: string
                  message:
                    type: string
                  noOtherHost:
                    description: NoOtherHost says why the pod can run on no other
                      host. It is absent if it can.
                    type: string
                  outcome:
                    description: Outcome is Moves, RestartsInPlace or StaysHeld.
                    type: string
                  reason:
                    description: Reason is a word in CamelCase for what decides the
                      outcome, for example NoFencingMethod.
                    type: string
                  withinSeconds:
                    description: |-
                      WithinSeconds is the longest time until the pod serves again, by the settings. It does not include the boot of a
                      host. It is absent if the pod stays held.
                    format: int32
                    type: integer
                required:
                - host
                - message
                - outcome
                - reason
                type: object
              incident:
                description: Incident is the open HostIncident of that host.
                type: string
              killed:
                description: Killed is the last pod whose grace period was too short.
                  A finding reports it until the grace period is changed.
                properties:
                  at:
                    format: date-time
                    type: string
                  container:
                    type: string
                  graceSeconds:
                    format: int64
                    type: integer
                  pod:
                    type: string
                required:
                - at
                - container
                - graceSeconds
                - pod
                type: object
              lastObserved:
                format: date-time
                type: string
              members:
                items:
                  description: Member is one pod of the app.
                  properties:
                    answer:
                      description: Answer is the worst of the probes' latest answers,
                        with the server's own code, for example "Recovering 57P03".
                      type: string
                    answeredStart:
                      description: AnsweredStart is the last start of a container
                        after which the application has answered.
                      format: date-time
                      type: string
                    claims:
                      description: Claims are the names of the PersistentVolumeClaims
                        that the pod names.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: set
                    derivedProbe:
                      description: DerivedProbe describes the probe that Holdfast
                        has derived from the pod, if the app has none of its own.
                      type: string
                    healthy:
                      description: Healthy is True, False or Unknown.
                      type: string
                    held:
                      description: Held is the name of the HostIncident that holds
                        the pod. It is empty if the pod is not held.
                      type: string
                    host:
                      type: string
                    ifHostDies:
                      description: IfHostDies says what would become of the pod if
                        its host died now.
                      properties:
                        host:
                          type: string
                        message:
                          type: string
                        noOtherHost:
                          description: NoOtherHost says why the pod can run on no
                            other host. It is absent if it can.
                          type: string
                        outcome:
                          description: Outcome is Moves, RestartsInPlace or StaysHeld.
                          type: string
                        reason:
                          description: Reason is a word in CamelCase for what decides
                            the outcome, for example NoFencingMethod.
                          type: string
                        withinSeconds:
                          description: |-
                            WithinSeconds is the longest time until the pod serves again, by the settings. It does not include the boot of a
                            host. It is absent if the pod stays held.
                          format: int32
                          type: integer
                      required:
                      - host
                      - message
                      - outcome
                      - reason
                      type: object
                    pod:
                      type: string
                    podUID:
                      type: string
                    traffic:
                      description: |-
                        Traffic says of a held pod whether it is in its Services: Receives, None, Deposed if another pod has taken its
                        role, or Withheld if it gets none although it answers its probes and was ready before.
                      type: string
                    verdict:
                      description: Verdict of the pod's host.
                      type: string
                  required:
                  - healthy
                  - pod
                  - podUID
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - pod
                x-kubernetes-list-type: map
              observedBy:
                description: |-
                  ObservedBy names the leader that wrote this status. LastObserved is when the status last changed. The GuardConfig
                  shows whether a leader is running.
                type: string
              observedGeneration:
                format: int64
                type: integer
              owners:
                description: Owners are the custom resources through which the resource
                  of workloadRef owns pods.
                items:
                  description: Owner is a custom resource that owns pods.
                  properties:
                    apiVersion:
                      type: string
                    kind:
                      type: string
                    name:
                      type: string
                  required:
                  - apiVersion
                  - kind
                  - name
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              proof:
                type: string
              reason:
                type: string
              repairs:
                description: |-
                  Repairs lists the restarts and moves within onApplicationFailure.limit.windowSeconds. It ensures that no failure
                  is handled twice, even by a new leader.
                items:
                  description: |-
                    AppRepair is one restart or move of a pod whose application stopped answering. It is journalled before the pod is
                    evicted.
                  properties:
                    action:
                      enum:
                      - Restart
                      - Migrate
                      type: string
                    beganAt:
                      format: date-time
                      type: string
                    by:
                      description: By names the leader that began it, and Message
                        says how it ended.
                      type: string
                    claims:
                      description: Claims are the names of the PersistentVolumeClaims
                        that the pod names.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: set
                    endedAt:
                      format: date-time
                      type: string
                    host:
                      type: string
                    hostFault:
                      description: HostFault is the evidence against the host for
                        which the pod was evicted. It is empty if the pod was only
                        silent.
                      type: string
                    message:
                      type: string
                    number:
                      description: Number counts the repairs of this app.
                      format: int64
                      type: integer
                    pod:
                      description: Pod was evicted from Host.
                      type: string
                    podUID:
                      type: string
                    pods:
                      description: Pods is how many pods the app had.
                      format: int32
                      type: integer
                    state:
                      description: |-
                        State is Intended, Evicted, Verified (the application answers again), Failed or Withdrawn (the pod was not
                        evicted).
                      enum:
                      - Intended
                      - Evicted
                      - Verified
                      - Failed
                      - Withdrawn
                      type: string
                  required:
                  - action
                  - beganAt
                  - by
                  - host
                  - number
                  - pod
                  - podUID
                  - state
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - number
                x-kubernetes-list-type: map
              restorePoints:
                description: |-
                  RestorePoints lists the kept snapshots, the newest of each claim first. A claim has at most
                  onHostLoss.restorePoint.keep that are ready to use, plus newer ones that are not, or were missed.
                items:
                  description: RestorePoint is a VolumeSnapshot that was taken after
                    the loss of a host, before the next pod could write.
                  properties:
                    at:
                      description: At is when the storage cut the snapshot.
                      format: date-time
                      type: string
                    claim:
                      type: string
                    incident:
                      description: Incident is the HostIncident in which it was taken.
                        It is empty if no record of that is left.
                      type: string
                    missed:
                      description: |-
                        Missed, if set, says why the snapshot is not a restore point. It came too late, and may have writes of the next
                        pod. The field at is then the time of the request.
                      type: string
                    readyToUse:
                      description: ReadyToUse is true once a volume can be restored
                        from the snapshot. Only then does it replace an older one.
                      type: boolean
                    volumeSnapshot:
                      description: VolumeSnapshot is the name of the snapshot.
                      type: string
                  required:
                  - at
                  - claim
                  - incident
                  - volumeSnapshot
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              since:
                format: date-time
                type: string
              verdict:
                description: Verdict, Host, Since, Reason and Proof are those of the
                  member that needs most attention.
                type: string
              workload:
                description: Workload is the guarded workload as "kind/name", as shown
                  by kubectl get.
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name must not be longer than 63 characters: guarded pods
            carry it as a label'
          rule: self.metadata.name.size() <= 63
        - message: 'spec.excludeClaims cannot grow during an incident, because a held
            pod may still write to the claim: wait until the incident is over'
          rule: '!has(oldSelf.status) || !has(oldSelf.status.incident) || !has(self.spec.excludeClaims)
            || has(oldSelf.spec.excludeClaims) && self.spec.excludeClaims.all(c, c
            in oldSelf.spec.excludeClaims)'
    served: true
    storage: true
    subresources:
      status: {}
status:
  acceptedNames:
    kind: ""
    plural: ""
  conditions: null
  storedVersions: null
