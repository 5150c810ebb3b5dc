---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: fencingprofiles.guard.holdfast.dev
spec:
  group: guard.holdfast.dev
  names:
    categories:
    - holdfast
    kind: FencingProfile
    listKind: FencingProfileList
    plural: fencingprofiles
    shortNames:
    - fp
    singular: fencingprofile
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.hosts
      name: Hosts
      type: integer
    - jsonPath: .status.ready
      name: Ready
      type: integer
    - jsonPath: .status.unready
      name: Unready
      type: integer
    - jsonPath: .status.lastDrill
      name: Last-Drill
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: FencingProfile says which devices fence which hosts, and whether
          they could do so now.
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
            description: FencingProfileSpec says which devices fence which hosts.
            properties:
              afterRelease:
                default: PowerOn
                description: AfterRelease says whether a host that Holdfast switched
                  off is switched on again once its pods are released.
                enum:
                - PowerOn
                - StayOff
                type: string
              apps:
                default:
                  preventFence: Allow
                description: Apps limits what the settings of one app can do to the
                  others on its host.
                properties:
                  fenceLivingHost:
                    default: Allow
                    description: |-
                      FenceLivingHost, if Deny, ignores whenNotServing: Fence and whenPodCannotEnd: Fence of all apps, so that only a host
                      without any sign of life is switched off.
                    enum:
                    - Allow
                    - Deny
                    type: string
                  preventFence:
                    default: Allow
                    description: |-
                      PreventFence, if Allow, lets the most careful app on a host decide whether and when it is switched off. If Deny,
                      the host is switched off as soon as one app in mode Enforce asks for that.
                    enum:
                    - Allow
                    - Deny
                    type: string
                type: object
              awaitRebootSeconds:
                default: 600
                description: |-
                  AwaitRebootSeconds is how long a host gets to come back by itself before it is fenced: after it announced its
                  shutdown, after a power outage that hit other hosts too, or if its pods can run on no other host.
                format: int32
                maximum: 86400
                minimum: 1
                type: integer
              checkEverySeconds:
                default: 60
                description: CheckEverySeconds is how often each device is read while
                  nothing is wrong.
                format: int32
                maximum: 3600
                minimum: 5
                type: integer
              drills:
                description: Drills tests the devices of each host regularly. By default
                  only requested drills are carried out.
                properties:
                  everyDays:
                    default: 90
                    description: EveryDays is the number of days between two drills
                      of a host.
                    format: int32
                    maximum: 3650
                    minimum: 1
                    type: integer
                  fromHour:
                    description: FromHour is when the first drill of a day may begin,
                      in UTC.
                    format: int32
                    maximum: 23
                    minimum: 0
                    type: integer
                  untilHour:
                    description: UntilHour is the hour, in UTC, from which no more
                      drills begin. It may be on the next day.
                    format: int32
                    maximum: 23
                    minimum: 0
                    type: integer
                required:
                - fromHour
                - untilHour
                type: object
              floors:
                default:
                  confirmAfterSeconds: 5
                description: Floors are lower limits for the timings of all apps on
                  these hosts.
                properties:
                  confirmAfterSeconds:
                    default: 5
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                type: object
              levels:
                items:
                  description: FencingLevel is a group of methods. Levels are tried
                    in order, and the first usable method is commanded.
                  properties:
                    methods:
                      items:
                        description: FencingMethod is one way to fence a host.
                        properties:
                          device:
                            description: DeviceMethod controls fence devices through
                              one of the manager's drivers.
                            properties:
                              address:
                                description: |-
                                  Address is that of the API of a cloud or a hypervisor, which is the device of all selected hosts. Their machines
                                  follow from their Nodes. For ec2 it is by default the public endpoint of each instance's region.
                                maxLength: 253
                                minLength: 1
                                type: string
                              credentialsSecretRef:
                                description: |-
                                  CredentialsSecretRef is the default for hosts that name none. The Secret has the keys username and password. For
                                  a fence agent it has a key for each secret parameter. Without one, ec2 uses the identity of the manager's pod.
                                properties:
                                  name:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                              driver:
                                description: 'Driver is the name of the driver: ipmi,
                                  redfish, metal3, ec2, vsphere, proxmox or agent.'
                                maxLength: 63
                                minLength: 1
                                type: string
                              hostTemplate:
                                description: HostTemplate is for hosts that are not
                                  listed.
                                properties:
                                  address:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  identityCheck:
                                    description: IdentityCheck says how Holdfast checks
                                      that a fence device belongs to its host.
                                    enum:
                                    - SystemUUID
                                    - AddressOnly
                                    type: string
                                  options:
                                    additionalProperties:
                                      type: string
                                    maxProperties: 16
                                    type: object
                                type: object
                              hosts:
                                items:
                                  description: HostDevice is the fence device of one
                                    host.
                                  properties:
                                    address:
                                      description: |-
                                        Address is the device's IP address or host name. It may have a port, or be a URL as a browser shows it. For metal3 it is NAMESPACE/NAME of the
                                        BareMetalHost. It is required, except for some fence agents, for ec2, and if the method has an address.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    credentialsSecretRef:
                                      description: |-
                                        CredentialsSecretRef overrides the method's Secret. The Secret has the keys username and password. For a fence
                                        agent it has a key for each secret parameter.
                                      properties:
                                        name:
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - name
                                      type: object
                                    identityCheck:
                                      description: |-
                                        IdentityCheck says how Holdfast checks that the device belongs to the host. With SystemUUID, the default, the
                                        device must report the Node's system UUID, or the pinned one, before every command and with every reading. A
                                        device without a UUID can be verified by a drill instead. AddressOnly trusts the address. It is for devices whose
                                        UUID is missing, differs from the host's, or changes at each start. With AddressOnly, a wrong address can switch
                                        off another machine instead of the host.
                                      enum:
                                      - SystemUUID
                                      - AddressOnly
                                      type: string
                                    nodeName:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    options:
                                      additionalProperties:
                                        type: string
                                      description: Options of the driver that differ
                                        from the method's, such as the fingerprint
                                        of the device's certificate.
                                      maxProperties: 16
                                      type: object
                                    pinnedSystemUUID:
                                      description: |-
                                        PinnedSystemUUID is the identity that the device must report, instead of the Node's status.nodeInfo.systemUUID.
                                        Set it if the two always differ, and verify it at the machine.
                                      maxLength: 64
                                      type: string
                                  required:
                                  - nodeName
                                  type: object
                                maxItems: 5000
                                minItems: 1
                                type: array
                                x-kubernetes-list-map-keys:
                                - nodeName
                                x-kubernetes-list-type: map
                              options:
                                additionalProperties:
                                  type: string
                                description: Options of the driver, without secrets.
                                maxProperties: 16
                                type: object
                              port:
                                description: Port of the devices. By default it is
                                  the usual one of the protocol.
                                format: int32
                                maximum: 65535
                                minimum: 1
                                type: integer
                            required:
                            - driver
                            type: object
                            x-kubernetes-validations:
                            - message: 'a host has no credentials: set credentialsSecretRef,
                                or credentialsSecretRef in every one of hosts'
                              rule: self.driver in ['agent', 'metal3', 'ec2'] || has(self.credentialsSecretRef)
                                || !has(self.hostTemplate) && has(self.hosts) && self.hosts.all(h,
                                has(h.credentialsSecretRef))
                            - message: 'a host has no device: set address in every
                                one of hosts, and in hostTemplate'
                              rule: self.driver in ['agent', 'ec2'] || has(self.address)
                                || (!has(self.hosts) || self.hosts.all(h, has(h.address)))
                                && (!has(self.hostTemplate) || has(self.hostTemplate.address))
                            - message: 'no host has a device: set hosts or hostTemplate,
                                or address for vsphere and proxmox'
                              rule: self.driver == 'ec2' || has(self.address) || has(self.hosts)
                                || has(self.hostTemplate)
                            - message: 'only ec2, proxmox and vsphere have one address
                                for all hosts: set address in hosts or hostTemplate'
                              rule: '!has(self.address) || self.driver in [''ec2'',
                                ''proxmox'', ''vsphere'']'
                          devices:
                            description: Devices are several devices of each host
                              that must all be off, such as the outlets of two power
                              supplies.
                            items:
                              description: DeviceMethod controls fence devices through
                                one of the manager's drivers.
                              properties:
                                address:
                                  description: |-
                                    Address is that of the API of a cloud or a hypervisor, which is the device of all selected hosts. Their machines
                                    follow from their Nodes. For ec2 it is by default the public endpoint of each instance's region.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                credentialsSecretRef:
                                  description: |-
                                    CredentialsSecretRef is the default for hosts that name none. The Secret has the keys username and password. For
                                    a fence agent it has a key for each secret parameter. Without one, ec2 uses the identity of the manager's pod.
                                  properties:
                                    name:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - name
                                  type: object
                                driver:
                                  description: 'Driver is the name of the driver:
                                    ipmi, redfish, metal3, ec2, vsphere, proxmox or
                                    agent.'
                                  maxLength: 63
                                  minLength: 1
                                  type: string
                                hostTemplate:
                                  description: HostTemplate is for hosts that are
                                    not listed.
                                  properties:
                                    address:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    identityCheck:
                                      description: IdentityCheck says how Holdfast
                                        checks that a fence device belongs to its
                                        host.
                                      enum:
                                      - SystemUUID
                                      - AddressOnly
                                      type: string
                                    options:
                                      additionalProperties:
                                        type: string
                                      maxProperties: 16
                                      type: object
                                  type: object
                                hosts:
                                  items:
                                    description: HostDevice is the fence device of
                                      one host.
                                    properties:
                                      address:
                                        description: |-
                                          Address is the device's IP address or host name. It may have a port, or be a URL as a browser shows it. For metal3 it is NAMESPACE/NAME of the
                                          BareMetalHost. It is required, except for some fence agents, for ec2, and if the method has an address.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      credentialsSecretRef:
                                        description: |-
                                          CredentialsSecretRef overrides the method's Secret. The Secret has the keys username and password. For a fence
                                          agent it has a key for each secret parameter.
                                        properties:
                                          name:
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - name
                                        type: object
                                      identityCheck:
                                        description: |-
                                          IdentityCheck says how Holdfast checks that the device belongs to the host. With SystemUUID, the default, the
                                          device must report the Node's system UUID, or the pinned one, before every command and with every reading. A
                                          device without a UUID can be verified by a drill instead. AddressOnly trusts the address. It is for devices whose
                                          UUID is missing, differs from the host's, or changes at each start. With AddressOnly, a wrong address can switch
                                          off another machine instead of the host.
                                        enum:
                                        - SystemUUID
                                        - AddressOnly
                                        type: string
                                      nodeName:
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      options:
                                        additionalProperties:
                                          type: string
                                        description: Options of the driver that differ
                                          from the method's, such as the fingerprint
                                          of the device's certificate.
                                        maxProperties: 16
                                        type: object
                                      pinnedSystemUUID:
                                        description: |-
                                          PinnedSystemUUID is the identity that the device must report, instead of the Node's status.nodeInfo.systemUUID.
                                          Set it if the two always differ, and verify it at the machine.
                                        maxLength: 64
                                        type: string
                                    required:
                                    - nodeName
                                    type: object
                                  maxItems: 5000
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-map-keys:
                                  - nodeName
                                  x-kubernetes-list-type: map
                                options:
                                  additionalProperties:
                                    type: string
                                  description: Options of the driver, without secrets.
                                  maxProperties: 16
                                  type: object
                                port:
                                  description: Port of the devices. By default it
                                    is the usual one of the protocol.
                                  format: int32
                                  maximum: 65535
                                  minimum: 1
                                  type: integer
                              required:
                              - driver
                              type: object
                              x-kubernetes-validations:
                              - message: 'a host has no credentials: set credentialsSecretRef,
                                  or credentialsSecretRef in every one of hosts'
                                rule: self.driver in ['agent', 'metal3', 'ec2'] ||
                                  has(self.credentialsSecretRef) || !has(self.hostTemplate)
                                  && has(self.hosts) && self.hosts.all(h, has(h.credentialsSecretRef))
                              - message: 'a host has no device: set address in every
                                  one of hosts, and in hostTemplate'
                                rule: self.driver in ['agent', 'ec2'] || has(self.address)
                                  || (!has(self.hosts) || self.hosts.all(h, has(h.address)))
                                  && (!has(self.hostTemplate) || has(self.hostTemplate.address))
                              - message: 'no host has a device: set hosts or hostTemplate,
                                  or address for vsphere and proxmox'
                                rule: self.driver == 'ec2' || has(self.address) ||
                                  has(self.hosts) || has(self.hostTemplate)
                              - message: 'only ec2, proxmox and vsphere have one address
                                  for all hosts: set address in hosts or hostTemplate'
                                rule: '!has(self.address) || self.driver in [''ec2'',
                                  ''proxmox'', ''vsphere'']'
                            maxItems: 4
                            minItems: 2
                            type: array
                            x-kubernetes-list-type: atomic
                          ipmi:
                            description: IPMIMethod speaks IPMI 2.0 over LAN (lanplus)
                              to a BMC.
                            properties:
                              cipherSuite:
                                default: 3
                                description: |-
                                  CipherSuite is 3 (HMAC-SHA1, AES-128) or 17 (HMAC-SHA256, AES-128). Most BMCs support 3. Use 17 if the BMC offers
                                  it.
                                enum:
                                - 3
                                - 17
                                format: int32
                                type: integer
                              credentialsSecretRef:
                                description: CredentialsSecretRef is the default for
                                  hosts that name none. The Secret has the keys username
                                  and password.
                                properties:
                                  name:
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                              hosts:
                                items:
                                  description: HostDevice is the fence device of one
                                    host.
                                  properties:
                                    address:
                                      description: |-
                                        Address is the device's IP address or host name. It may have a port, or be a URL as a browser shows it. For metal3 it is NAMESPACE/NAME of the
                                        BareMetalHost. It is required, except for some fence agents, for ec2, and if the method has an address.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    credentialsSecretRef:
                                      description: |-
                                        CredentialsSecretRef overrides the method's Secret. The Secret has the keys username and password. For a fence
                                        agent it has a key for each secret parameter.
                                      properties:
                                        name:
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - name
                                      type: object
                                    identityCheck:
                                      description: |-
                                        IdentityCheck says how Holdfast checks that the device belongs to the host. With SystemUUID, the default, the
                                        device must report the Node's system UUID, or the pinned one, before every command and with every reading. A
                                        device without a UUID can be verified by a drill instead. AddressOnly trusts the address. It is for devices whose
                                        UUID is missing, differs from the host's, or changes at each start. With AddressOnly, a wrong address can switch
                                        off another machine instead of the host.
                                      enum:
                                      - SystemUUID
                                      - AddressOnly
                                      type: string
                                    nodeName:
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    options:
                                      additionalProperties:
                                        type: string
                                      description: Options of the driver that differ
                                        from the method's, such as the fingerprint
                                        of the device's certificate.
                                      maxProperties: 16
                                      type: object
                                    pinnedSystemUUID:
                                      description: |-
                                        PinnedSystemUUID is the identity that the device must report, instead of the Node's status.nodeInfo.systemUUID.
                                        Set it if the two always differ, and verify it at the machine.
                                      maxLength: 64
                                      type: string
                                  required:
                                  - nodeName
                                  type: object
                                maxItems: 5000
                                minItems: 1
                                type: array
                                x-kubernetes-list-map-keys:
                                - nodeName
                                x-kubernetes-list-type: map
                              port:
                                default: 623
                                format: int32
                                maximum: 65535
                                minimum: 1
                                type: integer
                            required:
                            - hosts
                            type: object
                            x-kubernetes-validations:
                            - message: 'a host has no device: set address in every
                                one of hosts'
                              rule: self.hosts.all(h, has(h.address))
                            - message: 'a host has no credentials: set credentialsSecretRef,
                                or credentialsSecretRef in every one of hosts'
                              rule: has(self.credentialsSecretRef) || self.hosts.all(h,
                                has(h.credentialsSecretRef))
                          name:
                            maxLength: 63
                            minLength: 1
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          settleSeconds:
                            default: 20
                            description: |-
                              SettleSeconds is how long an accepted Off command may take. If the device still reads On after that, the attempt
                              is Superseded.
                            format: int32
                            maximum: 600
                            minimum: 1
                            type: integer
                          timeoutSeconds:
                            default: 5
                            description: TimeoutSeconds limits one call to the device.
                              An Off command that gets no answer in time is recorded
                              as Unclear.
                            format: int32
                            maximum: 120
                            minimum: 1
                            type: integer
                        required:
                        - name
                        type: object
                        x-kubernetes-validations:
                        - message: 'fence agents are slow: set timeoutSeconds to 20
                            or more, and settleSeconds not lower'
                          rule: self.timeoutSeconds >= 20 || (!has(self.device) ||
                            self.device.driver != 'agent') && (!has(self.devices)
                            || self.devices.all(d, d.driver != 'agent'))
                        - message: 'a method has one kind of device: set either ipmi
                            or device or devices'
                          rule: '(has(self.ipmi) ? 1 : 0) + (has(self.device) ? 1
                            : 0) + (has(self.devices) ? 1 : 0) == 1'
                        - message: 'settleSeconds must not be shorter than timeoutSeconds:
                            raise settleSeconds or lower timeoutSeconds'
                          rule: self.settleSeconds >= self.timeoutSeconds
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                  required:
                  - methods
                  type: object
                maxItems: 8
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              minimumProof:
                default: PowerOff
                description: MinimumProof is the weakest proof after which a host's
                  pods may be released.
                enum:
                - PowerOff
                - SelfFenced
                - Attested
                type: string
              nodeSelector:
                description: |-
                  NodeSelector selects the hosts. Listing a host under a method does not select it. If two profiles select a host,
                  neither fences it.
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
                x-kubernetes-validations:
                - message: 'nodeSelector is empty and would choose every host: set
                    matchLabels or matchExpressions'
                  rule: (has(self.matchLabels) && self.matchLabels.size() > 0) ||
                    (has(self.matchExpressions) && self.matchExpressions.size() >
                    0)
            required:
            - levels
            - nodeSelector
            type: object
            x-kubernetes-validations:
            - message: 'levels[].methods[].name must be unique over all levels: rename
                one of the methods'
              rule: self.levels.all(l, l.methods.all(m, self.levels.exists_one(o,
                o.methods.exists(n, n.name == m.name))))
          status:
            default:
              hosts: 0
              observedGeneration: -1
              ready: 0
              unready: 0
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
              drill:
                description: Drill is the current or most recent drill.
                properties:
                  bootID:
                    description: BootID is the host's boot at the start.
                    type: string
                  cordoned:
                    description: Cordoned is true while the drill keeps the host cordoned.
                    type: boolean
                  finishedAt:
                    format: date-time
                    type: string
                  message:
                    description: Message says what the drill waits for, or why it
                      failed.
                    type: string
                  methods:
                    description: Methods has the result for each method, once the
                      host is told to shut down.
                    items:
                      description: DrillMethod is what a drill has found out about
                        the device of one method.
                      properties:
                        device:
                          description: Device is the device's address, with port and
                            plug if they are set.
                          type: string
                        message:
                          description: Message says why the result is not Works.
                          type: string
                        method:
                          type: string
                        nodeName:
                          description: NodeName is the host for which the profile
                            lists the device. It is not the drilled host if the two
                            were swapped.
                          type: string
                        offMilliseconds:
                          description: OffMilliseconds is how long the Off command
                            took.
                          format: int64
                          type: integer
                        result:
                          description: |-
                            Result is empty at first, and Commanded while the Off command may be under way. It ends as Works, as Broken if a
                            command has failed, as Wrong if the device is not the host's, or as Untested.
                          type: string
                        turnedOff:
                          description: TurnedOff is true if the device has turned
                            off together with the drilled host. It is commanded on
                            again.
                          type: boolean
                      required:
                      - method
                      - nodeName
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  nodeName:
                    type: string
                  request:
                    description: |-
                      Request is the value of the annotation that requested the drill. A scheduled drill keeps the last request's
                      value.
                    type: string
                  scheduled:
                    description: Scheduled is true if spec.drills started the drill.
                    type: boolean
                  startedAt:
                    format: date-time
                    type: string
                  step:
                    description: DrillStep is the current step of a drill.
                    enum:
                    - Draining
                    - AwaitingShutdown
                    - Testing
                    - AwaitingReturn
                    - Passed
                    - Failed
                    - Refused
                    type: string
                  stepAt:
                    description: StepAt is when the step began.
                    format: date-time
                    type: string
                  systemUUID:
                    description: SystemUUID is the host's machine at the start.
                    type: string
                required:
                - message
                - nodeName
                - request
                - startedAt
                - step
                - stepAt
                type: object
              drillFailedAt:
                description: DrillFailedAt is when a drill failed. Scheduled drills
                  are suspended until a requested drill passes.
                format: date-time
                type: string
              hosts:
                format: int32
                type: integer
              lastDrill:
                description: LastDrill is when a drill last passed.
                format: date-time
                type: string
              observedGeneration:
                format: int64
                type: integer
              otherMethods:
                description: OtherMethods has the same for the hosts' further methods,
                  at most 500. Those that are not ready come first.
                items:
                  description: HostReadiness says whether one host could be fenced
                    now.
                  properties:
                    account:
                      description: Account is the cloud's account and region in which
                        the machine read On in that boot.
                      type: string
                    device:
                      description: 'Device that was read: its address, with port and
                        plug if they are set.'
                      type: string
                    identity:
                      description: Identity is Matches, Differs or Unchecked.
                      type: string
                    lastGoodRead:
                      description: LastGoodRead is when the device last answered with
                        the right identity.
                      format: date-time
                      type: string
                    message:
                      type: string
                    method:
                      description: Method that was read.
                      type: string
                    nodeName:
                      type: string
                    onInBoot:
                      description: OnInBoot is the host's boot in which this device
                        last read On.
                      type: string
                    power:
                      description: Power is On, Off, Gone or Unreadable.
                      type: string
                    ready:
                      description: Ready is True or False.
                      type: string
                    reason:
                      type: string
                  required:
                  - nodeName
                  - ready
                  - reason
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              readiness:
                items:
                  description: HostReadiness says whether one host could be fenced
                    now.
                  properties:
                    account:
                      description: Account is the cloud's account and region in which
                        the machine read On in that boot.
                      type: string
                    device:
                      description: 'Device that was read: its address, with port and
                        plug if they are set.'
                      type: string
                    identity:
                      description: Identity is Matches, Differs or Unchecked.
                      type: string
                    lastGoodRead:
                      description: LastGoodRead is when the device last answered with
                        the right identity.
                      format: date-time
                      type: string
                    message:
                      type: string
                    method:
                      description: Method that was read.
                      type: string
                    nodeName:
                      type: string
                    onInBoot:
                      description: OnInBoot is the host's boot in which this device
                        last read On.
                      type: string
                    power:
                      description: Power is On, Off, Gone or Unreadable.
                      type: string
                    ready:
                      description: Ready is True or False.
                      type: string
                    reason:
                      type: string
                  required:
                  - nodeName
                  - ready
                  - reason
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - nodeName
                x-kubernetes-list-type: map
              ready:
                format: int32
                type: integer
              refuted:
                description: |-
                  Refuted has the devices that drills have shown not to belong to their hosts. They are not used, whatever their
                  identityCheck, until a drill has verified them.
                items:
                  description: RefutedDevice is a device that a drill has shown not
                    to belong to a host.
                  properties:
                    device:
                      description: Device is the device's address, with port and plug
                        if they are set.
                      type: string
                    message:
                      description: Message says what the drill has seen.
                      type: string
                    method:
                      type: string
                    nodeName:
                      type: string
                  required:
                  - device
                  - message
                  - method
                  - nodeName
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              unready:
                format: int32
                type: integer
              verified:
                description: Verified has the devices that drills have shown to belong
                  to their hosts.
                items:
                  description: VerifiedDevice is a device that a drill has shown to
                    belong to a host.
                  properties:
                    at:
                      format: date-time
                      type: string
                    device:
                      description: Device is the device's address, with port and plug
                        if they are set. If it changes, a new drill is needed.
                      type: string
                    method:
                      type: string
                    nodeName:
                      type: string
                    offMilliseconds:
                      description: OffMilliseconds is the time from the Off command
                        until the device read Off.
                      format: int64
                      type: integer
                    systemUUID:
                      type: string
                  required:
                  - at
                  - device
                  - method
                  - nodeName
                  - systemUUID
                  type: object
                type: array
                x-kubernetes-list-type: atomic
            required:
            - hosts
            - ready
            - unready
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
