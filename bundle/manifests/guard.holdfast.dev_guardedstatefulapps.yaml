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
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          GuardedStatefulApp protects the volumes of one workload from a second writer. When a node fails, Holdfast holds the
          workload's pods on it: the API server refuses to remove them until it is proven that they have stopped. The name of a
          GuardedStatefulApp has at most 63 characters.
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
            description: Spec says which workload is guarded, and how Holdfast reacts
              to failures.
            properties:
              connections:
                description: Connections says how Holdfast treats client connections
                  to the app's running pods.
                properties:
                  recycle:
                    description: |-
                      Recycle ends some long-lived connections, so that new pods get load. A connection may be reset in the middle of a
                      request. If the field is unset, none is ended. It needs witness agents with witness.resetConnections in the
                      GuardConfig.
                    properties:
                      after:
                        description: After lists the events that each start one round
                          of recycling.
                        items:
                          description: RecycleAfter is an event after which Holdfast
                            recycles connections. Rollouts and restarts are no such
                            events.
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
                        description: MaxPercent is the share of the connections that
                          one round may end. They are counted when the round begins.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      perSecond:
                        default: 5
                        description: PerSecond is how many connections are ended in
                          a second, on all nodes together.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      ports:
                        description: |-
                          Ports are the pod ports that clients connect to, each a number or the name of a container port. Connections to
                          other ports, and connections between the app's pods, stay open.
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
                  ExcludeClaims names PersistentVolumeClaims of the workload that are not guarded, such as a share that other
                  workloads write to. A name that ends in * matches all names with that prefix. Only that form excludes the claims
                  of a StatefulSet's template. The list cannot grow during an incident.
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
                  is serving.
                properties:
                  probes:
                    description: |-
                      Probes are the checks that Holdfast sends to each pod. If there are none, Holdfast derives a probe from each pod,
                      and shows it in status.members[].derivedProbe.
                    items:
                      description: |-
                        Probe is a check that Holdfast sends to the pod's own IP address, so that it works while the kubelet is down. A probe
                        has exactly one of tcpSocket, httpGet, grpc, postgresql, mysql, redis, mongodb, kafka and etcd.
                      properties:
                        etcd:
                          description: Etcd asks an etcd member whether it is serving,
                            without credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: 'a port is a number from 1 to 65535 or the
                                  name of a container port: correct it'
                                rule: type(self) == string || self >= -2147483648
                                  && self <= 2147483647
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
                          description: FailureThreshold is how many checks in a row
                            must fail before the probe counts as failing.
                          format: int32
                          maximum: 30
                          minimum: 1
                          type: integer
                        grpc:
                          description: GRPC passes when the gRPC health service answers
                            SERVING.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: 'a port is a number from 1 to 65535 or the
                                  name of a container port: correct it'
                                rule: type(self) == string || self >= -2147483648
                                  && self <= 2147483647
                            service:
                              description: Service is the service name in the health
                                check. If it is empty, the probe asks about the whole
                                server.
                              maxLength: 253
                              type: string
                          required:
                          - port
                          type: object
                        httpGet:
                          description: HTTPGet passes when the status of the answer
                            is from 200 to 399.
                          properties:
                            httpHeaders:
                              description: HTTPHeaders are sent with the request,
                                as by a probe of the kubelet.
                              items:
                                description: HTTPHeader is a header of an HTTP probe's
                                  request.
                                properties:
                                  name:
                                    description: Name of the header.
                                    maxLength: 63
                                    pattern: ^[-A-Za-z0-9]+$
                                    type: string
                                  value:
                                    description: Value of the header.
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
                              description: Path of the request.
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
                              x-kubernetes-validations:
                              - message: 'a port is a number from 1 to 65535 or the
                                  name of a container port: correct it'
                                rule: type(self) == string || self >= -2147483648
                                  && self <= 2147483647
                            scheme:
                              default: HTTP
                              description: Scheme of the request. With HTTPS, the
                                certificate is not verified.
                              enum:
                              - HTTP
                              - HTTPS
                              type: string
                          required:
                          - port
                          type: object
                        kafka:
                          description: Kafka asks a Kafka broker whether it is serving,
                            without credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: 'a port is a number from 1 to 65535 or the
                                  name of a container port: correct it'
                                rule: type(self) == string || self >= -2147483648
                                  && self <= 2147483647
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        mongodb:
                          description: MongoDB asks a MongoDB server whether it is
                            serving, without credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: 'a port is a number from 1 to 65535 or the
                                  name of a container port: correct it'
                                rule: type(self) == string || self >= -2147483648
                                  && self <= 2147483647
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        mysql:
                          description: MySQL asks a MySQL or MariaDB server whether
                            it is serving, without credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: 'a port is a number from 1 to 65535 or the
                                  name of a container port: correct it'
                                rule: type(self) == string || self >= -2147483648
                                  && self <= 2147483647
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        name:
                          description: Name identifies the probe in messages. It is
                            unique in the app.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        periodSeconds:
                          default: 2
                          description: PeriodSeconds is the time between two checks.
                            It may be at most half of onHostLoss.confirmAfterSeconds.
                          format: int32
                          maximum: 300
                          minimum: 1
                          type: integer
                        postgresql:
                          description: PostgreSQL asks a PostgreSQL server whether
                            it is serving, without credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: 'a port is a number from 1 to 65535 or the
                                  name of a container port: correct it'
                                rule: type(self) == string || self >= -2147483648
                                  && self <= 2147483647
                            tls:
                              description: TLS makes the probe connect with TLS. The
                                certificate is not verified. PostgreSQL does not need
                                this setting.
                              type: boolean
                          required:
                          - port
                          type: object
                        redis:
                          description: Redis asks a Redis or Valkey server whether
                            it is serving, without credentials.
                          properties:
                            port:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Port is a number or the name of a container
                                port.
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: 'a port is a number from 1 to 65535 or the
                                  name of a container port: correct it'
                                rule: type(self) == string || self >= -2147483648
                                  && self <= 2147483647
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
                          description: SuccessThreshold is how many checks in a row
                            must succeed before the probe counts as passing.
                          format: int32
                          maximum: 10
                          minimum: 1
                          type: integer
                        tcpSocket:
                          description: |-
                            TCPSocket passes when the port accepts a connection or, with send or expect, when the server answers. Do not
                            probe a database without expect: the kernel accepts connections even while the database is frozen.
                          properties:
                            expect:
                              description: |-
                                Expect is the text that the answer must contain, with the same escapes as send. If only send is set, any answer
                                passes.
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
                              x-kubernetes-validations:
                              - message: 'a port is a number from 1 to 65535 or the
                                  name of a container port: correct it'
                                rule: type(self) == string || self >= -2147483648
                                  && self <= 2147483647
                            send:
                              description: |-
                                Send is the text that the probe sends after it has connected, such as PING\r\n. The escapes are \r, \n, \t, \\
                                and a byte such as \xFF.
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
                          description: TimeoutSeconds is how long a check waits for
                            its answer. It must not be longer than periodSeconds.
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
                      Readiness matters when a pod does not answer Holdfast although its kubelet reports it as ready. With Use,
                      onApplicationFailure does not restart such a pod. With Ignore, it does. Set Ignore if the pod's readiness probe
                      says nothing about the application.
                    enum:
                    - Use
                    - Ignore
                    type: string
                  startupSeconds:
                    default: 120
                    description: StartupSeconds is how long Holdfast ignores failing
                      probes after the pod, or a container in it, has started.
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                type: object
              mode:
                default: Enforce
                description: |-
                  Mode says how far Holdfast goes when a node fails. Enforce holds the pods (the API server refuses to remove
                  them), powers off a lost node, and then lets the pods start elsewhere. Observe changes nothing, and records what
                  Enforce would have done. Shadow holds the pods until the node is back or its machine is gone. Paused holds them
                  until the mode is changed.
                enum:
                - Enforce
                - Observe
                - Shadow
                - Paused
                type: string
              objectives:
                description: Objectives are the app's goals for availability.
                properties:
                  disruptionBudget:
                    default: None
                    description: |-
                      DisruptionBudget set to Managed makes Holdfast maintain a PodDisruptionBudget that allows one eviction at a time,
                      unless another budget covers the pods. Managed needs a StatefulSet or a Deployment. With None, Holdfast creates
                      no budget.
                    enum:
                    - None
                    - Managed
                    type: string
                  recoverWithinSeconds:
                    description: |-
                      RecoverWithinSeconds is the longest time that recovery from a lost node should take. It makes nothing faster: the
                      finding RecoveryTooSlow reports a forecast that exceeds it. It must be longer than
                      onHostLoss.confirmAfterSeconds, and not shorter than health.startupSeconds.
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                type: object
              onApplicationFailure:
                default:
                  action: None
                description: OnApplicationFailure says what Holdfast does when the
                  application fails while its node's kubelet works.
                properties:
                  action:
                    default: None
                    description: |-
                      Action says what Holdfast does with a pod that no longer answers its probes. None leaves the pod alone. Restart
                      evicts the pod, so that its controller starts a new one. Migrate restarts the pod first, and moves it to another
                      node if it hangs again, or at once if its node seems at fault. Moving needs Kubernetes 1.36.
                    enum:
                    - None
                    - Restart
                    - Migrate
                    type: string
                  afterSeconds:
                    default: 60
                    description: AfterSeconds is how long a pod must have failed before
                      Holdfast restarts or moves it.
                    format: int32
                    maximum: 86400
                    minimum: 5
                    type: integer
                  limit:
                    default:
                      count: 1
                      windowSeconds: 3600
                    description: Limit bounds how often Holdfast restarts and moves
                      the app's pods.
                    properties:
                      count:
                        default: 1
                        description: Count is how many restarts may begin within the
                          window. As many moves may begin in addition.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      windowSeconds:
                        default: 3600
                        description: WindowSeconds is the length of the sliding window.
                        format: int32
                        maximum: 604800
                        minimum: 60
                        type: integer
                    type: object
                  whenPodCannotEnd:
                    default: Wait
                    description: |-
                      WhenPodCannotEnd applies when a pod outlasts its grace period or its volume stays mounted, as happens when the
                      path to the storage hangs. Wait only reports the pod. Fence powers the node off, provided that all apps on the
                      node say Fence.
                    enum:
                    - Wait
                    - Fence
                    type: string
                type: object
              onHostLoss:
                default:
                  action: FenceAndMigrate
                description: OnHostLoss says what Holdfast does with a node that shows
                  no sign of life.
                properties:
                  action:
                    default: FenceAndMigrate
                    description: |-
                      Action set to FenceAndMigrate powers the node off, and lets the pods start elsewhere once the node is proven off.
                      Hold powers nothing off, and keeps the pods held until the node is back.
                    enum:
                    - FenceAndMigrate
                    - Hold
                    type: string
                  approval:
                    default: Automatic
                    description: |-
                      Approval set to Manual makes Holdfast wait for a person's approval (kubectl guard approve) before it powers off a
                      node that may still run. With Automatic, Holdfast does not ask.
                    enum:
                    - Automatic
                    - Manual
                    type: string
                  confirmAfterSeconds:
                    default: 15
                    description: |-
                      ConfirmAfterSeconds is how long a node whose power is on must show no sign of life before Holdfast powers it off.
                      It must be at least twice the periodSeconds of every probe. Other apps on the node and the FencingProfile can
                      make the wait longer.
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                  minimumProof:
                    default: PowerOff
                    description: |-
                      MinimumProof is the weakest proof of the loss after which the app's pods may start elsewhere. PowerOff needs a
                      fence device, or a machine that is gone. SelfFenced also accepts a hardware watchdog, Attested also a
                      HostAttestation, and Detached also detached volumes. If the node has a FencingProfile, that must accept the proof
                      too.
                    enum:
                    - PowerOff
                    - SelfFenced
                    - Attested
                    - Detached
                    type: string
                  restorePoint:
                    description: |-
                      RestorePoint makes Holdfast take a VolumeSnapshot of each volume of a lost pod before the next pod starts. If it
                      is unset, no snapshot is taken. An empty object turns it on with the defaults.
                    properties:
                      keep:
                        default: 3
                        description: Keep is how many snapshots that are ready to
                          use Holdfast keeps of each claim. It deletes its older snapshots.
                        format: int32
                        maximum: 10
                        minimum: 1
                        type: integer
                      volumeSnapshotClassName:
                        description: |-
                          VolumeSnapshotClassName is the class of the snapshots. If it is unset, the default class of the volume's CSI
                          driver is used.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: 'volumeSnapshotClassName must be the name of a
                            VolumeSnapshotClass: kubectl get volumesnapshotclasses
                            lists them. Leave it out for the default class'
                          rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                      withinSeconds:
                        default: 30
                        description: WithinSeconds is how long the next pod waits
                          for the snapshots. After that time the pod starts without
                          them.
                        format: int32
                        maximum: 300
                        minimum: 1
                        type: integer
                    type: object
                type: object
              onIsolation:
                default:
                  whenNotServing: Hold
                description: |-
                  OnIsolation says what Holdfast does with a node that is alive but cut off, such as one that renews its Lease
                  while the manager cannot reach it.
                properties:
                  whenNotServing:
                    default: Hold
                    description: |-
                      WhenNotServing applies when no app on the isolated node has served for onHostLoss.confirmAfterSeconds. Hold keeps
                      the pods held. Fence powers the node off and moves the pods, provided that all apps on the node say Fence.
                    enum:
                    - Hold
                    - Fence
                    type: string
                type: object
              onKubeletFailure:
                default:
                  traffic: Keep
                description: OnKubeletFailure says what Holdfast does when the kubelet
                  is down on a node that is alive.
                properties:
                  allowEvictionAfterSeconds:
                    description: |-
                      AllowEvictionAfterSeconds is how long the kubelet may be down before a drain may evict a pod that still serves.
                      The controller that owns the machine, such as Karpenter, can then replace the machine. The pod goes on serving,
                      and moves only once the machine is gone. If the field is unset or 0, such a pod is never evicted.
                    format: int32
                    maximum: 2592000
                    minimum: 0
                    type: integer
                  repair:
                    default: None
                    description: |-
                      Repair set to RestartKubelet allows the node's witness agent to restart a kubelet whose Lease has expired, at
                      most once in ten minutes. The GuardConfig must set witness.kubeletUnit, and the witness agent must reach the
                      API server, and the container runtime unless that unit starts it. One app on the node with this setting is enough.
                    enum:
                    - None
                    - RestartKubelet
                    type: string
                  traffic:
                    default: Keep
                    description: |-
                      Traffic says whether a pod stays in its Services while its kubelet is down. Keep keeps the pod there while it
                      passes its probes, and for at most 5 minutes while no manager runs. A pod with a role, such as a primary, has
                      stricter rules. Follow lets Kubernetes take the pod out.
                    enum:
                    - Keep
                    - Follow
                    type: string
                  whenNotServing:
                    default: Hold
                    description: |-
                      WhenNotServing applies when the kubelet or the container runtime is down, and no app on the node has served for
                      onHostLoss.confirmAfterSeconds. Hold keeps the pods held. Fence powers the node off and moves the pods, provided
                      that all apps on the node say Fence.
                    enum:
                    - Hold
                    - Fence
                    type: string
                type: object
              podSelector:
                description: |-
                  PodSelector selects the guarded pods by their labels, for pods that have no common owner. Pods without a
                  PersistentVolumeClaim are left out. Set either workloadRef or podSelector. The field is immutable.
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
                  WorkloadRef names the guarded workload in the same namespace: a StatefulSet, a Deployment, or the custom resource
                  of an operator. Set either workloadRef or podSelector. The field is immutable.
                properties:
                  apiVersion:
                    description: |-
                      APIVersion of the workload, such as postgresql.cnpg.io/v1. It may be left out. Holdfast compares only the API
                      group, not the version.
                    maxLength: 317
                    type: string
                  kind:
                    description: Kind is StatefulSet, Deployment, or the kind of an
                      operator's custom resource, such as Cluster.
                    maxLength: 63
                    minLength: 1
                    type: string
                  name:
                    description: Name of the workload.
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
            description: |-
              Status says whether the app is protected and healthy, and which pods are held. Until the manager has written it,
              observedGeneration is -1, so that tools such as Flux wait.
            properties:
              conditions:
                description: Conditions say whether the app is accepted, protected,
                  healthy and held. Ready sums them up.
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
                description: Connections is the state of connection recycling. It
                  is present while spec.connections.recycle is set.
                properties:
                  away:
                    description: |-
                      Away lists the nodes from which incidents have moved pods of the app. A node leaves the list when it runs such a
                      pod again.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  known:
                    description: Known lists the UIDs of the pods that no longer count
                      as new.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  round:
                    description: Round is the most recent round.
                    properties:
                      after:
                        description: After is the event that started the round.
                        enum:
                        - Failover
                        - ScaleOut
                        - HostReturn
                        type: string
                      because:
                        description: Because says why the round ended.
                        type: string
                      beganAt:
                        description: BeganAt is when the round began.
                        format: date-time
                        type: string
                      by:
                        description: By names the leader that began the round.
                        type: string
                      ended:
                        description: Ended is how many connections the witness agents
                          began to end.
                        format: int32
                        type: integer
                      endedAt:
                        description: EndedAt is when the round ended. It is absent
                          while the round runs.
                        format: date-time
                        type: string
                      found:
                        description: Found is how many connections the witness agents
                          found.
                        format: int32
                        type: integer
                      hosts:
                        description: Hosts is how many witness agents searched for
                          connections.
                        format: int32
                        type: integer
                      limit:
                        description: Limit is how many connections the round may end.
                        format: int32
                        type: integer
                      number:
                        description: Number counts the rounds of this app. A new leader
                          never continues a round of its predecessor.
                        format: int64
                        type: integer
                      pods:
                        description: Pods are the new pods that the event added.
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
                    description: Size is the number of pods when all were last ready.
                    format: int32
                    type: integer
                  waits:
                    description: Waits says what the next round waits for. It is set
                      only while new pods call for a round.
                    type: string
                type: object
              downSince:
                description: DownSince is since when fewer pods than that have served,
                  or none. It is absent for an app that serves, or has never served.
                format: date-time
                type: string
              evidence:
                description: Evidence lists the observations on which the verdict
                  is based, except the probes of other apps. The HostIncident has
                  all.
                items:
                  description: EvidenceRecord is one observation on which a verdict
                    is based.
                  properties:
                    observedAt:
                      description: ObservedAt is the time of the observation. No decision
                        depends on this field.
                      format: date-time
                      type: string
                    rank:
                      description: |-
                        Rank is the sign of life that the source gives. From weakest to strongest: None, Refused (a connection), Kernel,
                        Userspace, Writer (the application).
                      type: string
                    reading:
                      description: Reading is the observation as text, such as "passes
                        its probes".
                      type: string
                    source:
                      description: Source is what was observed, such as Node, Lease,
                        KubeletPort, Application, Power or Cluster.
                      type: string
                  required:
                  - observedAt
                  - reading
                  - source
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              findings:
                description: |-
                  Findings lists weaknesses that would make a failure worse, each with its remedy. The condition PostureClean is
                  False while there are any.
                items:
                  description: Finding is a weakness in the app's setup that would
                    make a failure worse.
                  properties:
                    blocksPods:
                      description: BlocksPods is true if, under guard, a rollout or
                        the next pod would wait until somebody applies the remedy.
                      type: boolean
                    fix:
                      description: |-
                        Fix is a kubectl command that applies the remedy. It is empty if no single command does, or if a tool such as
                        Helm manages the object.
                      type: string
                    message:
                      description: Message describes the weakness and its remedy.
                      type: string
                    reason:
                      description: Reason is the name of the finding, such as ReadinessProbeMissing.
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
              heldVolumes:
                description: HeldVolumes lists the volumes that are held although
                  their pods have ended, because they may still be mounted.
                items:
                  description: HeldVolume is a volume that no other node gets, because
                    a node has not reported it as unmounted.
                  properties:
                    attachment:
                      description: Attachment names the VolumeAttachment that is held.
                      type: string
                    claim:
                      description: Claim is the volume's claim, as "namespace/name".
                      type: string
                    nodeName:
                      description: NodeName names the node that may have it mounted.
                      type: string
                  required:
                  - attachment
                  - nodeName
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              host:
                description: Host is the node that the verdict is about.
                type: string
              ifHostDies:
                description: |-
                  IfHostDies says what would become of the app if one of its nodes died now. It is the worst forecast of its pods.
                  In mode Observe it says what would happen in mode Enforce.
                properties:
                  host:
                    description: Host is the node that the forecast is about.
                    type: string
                  lacksRoom:
                    description: |-
                      LacksRoom is true if other nodes would suit the pod, but are full. The pods of the lost node share the room of
                      the others, in the order of their priority.
                    type: boolean
                  message:
                    description: Message explains the outcome.
                    type: string
                  movesOnceGone:
                    description: MovesOnceGone is true if a pod that stays held moves
                      once its cloud provider reports the machine as gone.
                    type: boolean
                  noOtherHost:
                    description: NoOtherHost says why the pod can run on no other
                      node. It is absent if the pod can.
                    type: string
                  onlyIfHung:
                    description: OnlyIfHung is true if the outcome is StaysHeld only
                      for a node that hangs, and is better for one that loses its
                      power.
                    type: boolean
                  outcome:
                    description: |-
                      Outcome is Moves (to another node), RestartsInPlace (after the node has booted) or StaysHeld (until a person acts
                      or the node is back).
                    type: string
                  reason:
                    description: Reason names what decides the outcome, such as Fenced
                      or NoFencingMethod.
                    type: string
                  remedy:
                    description: Remedy says how to take that step.
                    type: string
                  step:
                    description: |-
                      Step names the one step that would make the pod move: AcceptSelfFenced, AcceptDetached, AddDetach, AddBlocklist,
                      AddWatchdog, AddOutlets, AddCloudDevice or UsePlatformHA. It is RemoveObstacle if a proof alone would not be
                      enough. Only ifHostGoesDark has it, with the outcome StaysHeld.
                    type: string
                  withinSeconds:
                    description: |-
                      WithinSeconds is the longest time that the settings allow until the pod serves again, without the boot of a node.
                      It is absent if that time has no bound, as for a pod that stays held.
                    format: int32
                    type: integer
                required:
                - host
                - message
                - outcome
                - reason
                type: object
              ifHostGoesDark:
                description: |-
                  IfHostGoesDark is the same for a node that dies together with its BMC or hypervisor, as after a pulled power cord.
                  The outcome is Moves or StaysHeld, because such a node does not boot again by itself.
                properties:
                  host:
                    description: Host is the node that the forecast is about.
                    type: string
                  lacksRoom:
                    description: |-
                      LacksRoom is true if other nodes would suit the pod, but are full. The pods of the lost node share the room of
                      the others, in the order of their priority.
                    type: boolean
                  message:
                    description: Message explains the outcome.
                    type: string
                  movesOnceGone:
                    description: MovesOnceGone is true if a pod that stays held moves
                      once its cloud provider reports the machine as gone.
                    type: boolean
                  noOtherHost:
                    description: NoOtherHost says why the pod can run on no other
                      node. It is absent if the pod can.
                    type: string
                  onlyIfHung:
                    description: OnlyIfHung is true if the outcome is StaysHeld only
                      for a node that hangs, and is better for one that loses its
                      power.
                    type: boolean
                  outcome:
                    description: |-
                      Outcome is Moves (to another node), RestartsInPlace (after the node has booted) or StaysHeld (until a person acts
                      or the node is back).
                    type: string
                  reason:
                    description: Reason names what decides the outcome, such as Fenced
                      or NoFencingMethod.
                    type: string
                  remedy:
                    description: Remedy says how to take that step.
                    type: string
                  step:
                    description: |-
                      Step names the one step that would make the pod move: AcceptSelfFenced, AcceptDetached, AddDetach, AddBlocklist,
                      AddWatchdog, AddOutlets, AddCloudDevice or UsePlatformHA. It is RemoveObstacle if a proof alone would not be
                      enough. Only ifHostGoesDark has it, with the outcome StaysHeld.
                    type: string
                  withinSeconds:
                    description: |-
                      WithinSeconds is the longest time that the settings allow until the pod serves again, without the boot of a node.
                      It is absent if that time has no bound, as for a pod that stays held.
                    format: int32
                    type: integer
                required:
                - host
                - message
                - outcome
                - reason
                type: object
              incident:
                description: Incident is the name of the open HostIncident that concerns
                  the app.
                type: string
              killed:
                description: |-
                  Killed is the last pod whose grace period was too short. The finding GracePeriodUsedUp reports it until the grace
                  period is changed.
                properties:
                  at:
                    description: At is when the container was killed.
                    format: date-time
                    type: string
                  container:
                    description: Container is the name of the killed container.
                    type: string
                  graceSeconds:
                    description: GraceSeconds is the grace period that was too short.
                    format: int64
                    type: integer
                  pod:
                    description: Pod is the name of the pod.
                    type: string
                required:
                - at
                - container
                - graceSeconds
                - pod
                type: object
              lastObserved:
                description: |-
                  LastObserved is when this status last changed. An old time is normal: the GuardConfig shows whether a leader is
                  running.
                format: date-time
                type: string
              members:
                description: Members lists the app's pods, except those that wait
                  as copies.
                items:
                  description: Member is one pod of the app.
                  properties:
                    answer:
                      description: |-
                        Answer is the worst of the probes' latest answers, with the server's own code, such as "Recovering 57P03".
                        Silence shows only once the pod fails its probes.
                      type: string
                    answeredStart:
                      description: AnsweredStart is the time of the pod's last container
                        start, if the application has answered since then.
                      format: date-time
                      type: string
                    claims:
                      description: Claims are the names of the pod's PersistentVolumeClaims.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: set
                    derivedProbe:
                      description: DerivedProbe describes the probe that Holdfast
                        has derived from the pod, if no probe of the app applies to
                        it.
                      type: string
                    healthy:
                      description: Healthy is True if the pod passes its probes, False
                        if it fails them, and Unknown while they have no result.
                      type: string
                    held:
                      description: Held is the name of the HostIncident that holds
                        the pod. It is empty if the pod is not held.
                      type: string
                    host:
                      description: Host is the pod's node.
                      type: string
                    ifHostDies:
                      description: IfHostDies says what would become of the pod if
                        its node died now, and its fence devices still answered.
                      properties:
                        host:
                          description: Host is the node that the forecast is about.
                          type: string
                        lacksRoom:
                          description: |-
                            LacksRoom is true if other nodes would suit the pod, but are full. The pods of the lost node share the room of
                            the others, in the order of their priority.
                          type: boolean
                        message:
                          description: Message explains the outcome.
                          type: string
                        movesOnceGone:
                          description: MovesOnceGone is true if a pod that stays held
                            moves once its cloud provider reports the machine as gone.
                          type: boolean
                        noOtherHost:
                          description: NoOtherHost says why the pod can run on no
                            other node. It is absent if the pod can.
                          type: string
                        onlyIfHung:
                          description: OnlyIfHung is true if the outcome is StaysHeld
                            only for a node that hangs, and is better for one that
                            loses its power.
                          type: boolean
                        outcome:
                          description: |-
                            Outcome is Moves (to another node), RestartsInPlace (after the node has booted) or StaysHeld (until a person acts
                            or the node is back).
                          type: string
                        reason:
                          description: Reason names what decides the outcome, such
                            as Fenced or NoFencingMethod.
                          type: string
                        remedy:
                          description: Remedy says how to take that step.
                          type: string
                        step:
                          description: |-
                            Step names the one step that would make the pod move: AcceptSelfFenced, AcceptDetached, AddDetach, AddBlocklist,
                            AddWatchdog, AddOutlets, AddCloudDevice or UsePlatformHA. It is RemoveObstacle if a proof alone would not be
                            enough. Only ifHostGoesDark has it, with the outcome StaysHeld.
                          type: string
                        withinSeconds:
                          description: |-
                            WithinSeconds is the longest time that the settings allow until the pod serves again, without the boot of a node.
                            It is absent if that time has no bound, as for a pod that stays held.
                          format: int32
                          type: integer
                      required:
                      - host
                      - message
                      - outcome
                      - reason
                      type: object
                    ifHostGoesDark:
                      description: IfHostGoesDark says what would become of the pod
                        if its node died together with its BMC or hypervisor.
                      properties:
                        host:
                          description: Host is the node that the forecast is about.
                          type: string
                        lacksRoom:
                          description: |-
                            LacksRoom is true if other nodes would suit the pod, but are full. The pods of the lost node share the room of
                            the others, in the order of their priority.
                          type: boolean
                        message:
                          description: Message explains the outcome.
                          type: string
                        movesOnceGone:
                          description: MovesOnceGone is true if a pod that stays held
                            moves once its cloud provider reports the machine as gone.
                          type: boolean
                        noOtherHost:
                          description: NoOtherHost says why the pod can run on no
                            other node. It is absent if the pod can.
                          type: string
                        onlyIfHung:
                          description: OnlyIfHung is true if the outcome is StaysHeld
                            only for a node that hangs, and is better for one that
                            loses its power.
                          type: boolean
                        outcome:
                          description: |-
                            Outcome is Moves (to another node), RestartsInPlace (after the node has booted) or StaysHeld (until a person acts
                            or the node is back).
                          type: string
                        reason:
                          description: Reason names what decides the outcome, such
                            as Fenced or NoFencingMethod.
                          type: string
                        remedy:
                          description: Remedy says how to take that step.
                          type: string
                        step:
                          description: |-
                            Step names the one step that would make the pod move: AcceptSelfFenced, AcceptDetached, AddDetach, AddBlocklist,
                            AddWatchdog, AddOutlets, AddCloudDevice or UsePlatformHA. It is RemoveObstacle if a proof alone would not be
                            enough. Only ifHostGoesDark has it, with the outcome StaysHeld.
                          type: string
                        withinSeconds:
                          description: |-
                            WithinSeconds is the longest time that the settings allow until the pod serves again, without the boot of a node.
                            It is absent if that time has no bound, as for a pod that stays held.
                          format: int32
                          type: integer
                      required:
                      - host
                      - message
                      - outcome
                      - reason
                      type: object
                    pod:
                      description: Pod is the name of the pod.
                      type: string
                    podUID:
                      description: PodUID is the UID of the pod.
                      type: string
                    traffic:
                      description: |-
                        Traffic says whether a held pod is in its Services. Receives means that it is. None means that it is not. Deposed
                        means that another pod has taken its role. Withheld means that it gets no traffic although it passes its probes.
                      type: string
                    verdict:
                      description: Verdict is what Holdfast concludes about the pod
                        and its node, such as Healthy, AppDown or KubeletDown.
                      type: string
                    warning:
                      description: Warning quotes the pod's newest Event of that type,
                        while the pod is late after a failover.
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
                description: ObservedBy names the leader that wrote this status.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                type: integer
              owners:
                description: Owners are the custom resources between the resource
                  of workloadRef and its pods.
                items:
                  description: Owner is a custom resource that stands between the
                    resource of workloadRef and its pods.
                  properties:
                    apiVersion:
                      description: APIVersion of the custom resource.
                      type: string
                    kind:
                      description: Kind of the custom resource.
                      type: string
                    name:
                      description: Name of the custom resource.
                      type: string
                  required:
                  - apiVersion
                  - kind
                  - name
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              proof:
                description: Proof is the open incident's proof that the node can
                  no longer write, such as "PowerOff by ipmi".
                type: string
              reason:
                description: Reason names the rule that gave the verdict of the open
                  incident.
                type: string
              repairs:
                description: |-
                  Repairs lists the restarts and moves within onApplicationFailure.limit.windowSeconds. It ensures that no failure
                  is handled twice, even by a new leader.
                items:
                  description: |-
                    AppRepair is one restart or move of a pod under spec.onApplicationFailure. Holdfast records it before it evicts the
                    pod.
                  properties:
                    action:
                      description: Action is Restart, or Migrate for a move to another
                        node.
                      enum:
                      - Restart
                      - Migrate
                      type: string
                    beganAt:
                      description: BeganAt is when the repair began.
                      format: date-time
                      type: string
                    by:
                      description: By names the leader that began the repair.
                      type: string
                    claims:
                      description: Claims are the names of the pod's PersistentVolumeClaims.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: set
                    endedAt:
                      description: EndedAt is when the repair ended.
                      format: date-time
                      type: string
                    host:
                      description: Host is the node on which the evicted pod ran.
                      type: string
                    hostFault:
                      description: |-
                        HostFault is the evidence that the node caused the failure. It is empty if the pod was evicted only because it
                        did not answer.
                      type: string
                    message:
                      description: Message says how the repair ended.
                      type: string
                    number:
                      description: Number counts the repairs of this app.
                      format: int64
                      type: integer
                    pod:
                      description: Pod is the name of the evicted pod.
                      type: string
                    podUID:
                      description: PodUID is the UID of the evicted pod.
                      type: string
                    pods:
                      description: Pods is how many pods the app had when the repair
                        began.
                      format: int32
                      type: integer
                    state:
                      description: |-
                        State is Intended (the eviction is due), Evicted, Verified (the application answers again), Failed (it does not)
                        or Withdrawn (the pod was not evicted).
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
                  RestorePoints lists the snapshots that exist, the newest of each claim first. A claim has at most
                  onHostLoss.restorePoint.keep that are ready to use. Newer ones that are not ready, or came too late, are listed
                  in addition.
                items:
                  description: RestorePoint is a VolumeSnapshot that Holdfast took
                    after the loss of a node, before the next pod could write.
                  properties:
                    at:
                      description: At is when the storage cut the snapshot. If missed
                        is set, it is when Holdfast asked for the snapshot.
                      format: date-time
                      type: string
                    claim:
                      description: Claim is the name of the PersistentVolumeClaim.
                      type: string
                    incident:
                      description: Incident is the HostIncident in which the snapshot
                        was taken. It is empty if no record of that is left.
                      type: string
                    missed:
                      description: Missed is set if the snapshot came too late, and
                        says why. Such a snapshot may contain writes of the next pod.
                      type: string
                    readyToUse:
                      description: |-
                        ReadyToUse is true once a volume can be restored from the snapshot. Only then does the snapshot replace an older
                        one.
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
                description: Since is when the verdict of the open incident began.
                format: date-time
                type: string
              usuallyServing:
                description: |-
                  UsuallyServing is how many pods were Ready and did not fail their probes when all pods last ran. After a failover, the app
                  has recovered when as many do so again. A pod that fails on a healthy node stops counting after five minutes.
                format: int32
                type: integer
              verdict:
                description: |-
                  Verdict is what Holdfast concludes about the node of the app's open incident. Without an incident it is Healthy,
                  AppDown, or Unknown if no pod has passed its probes since it started.
                type: string
              workload:
                description: Workload is the guarded workload as "kind/name", or "pods"
                  for a podSelector.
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
