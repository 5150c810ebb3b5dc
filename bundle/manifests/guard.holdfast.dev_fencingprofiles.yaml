apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  creationTimestamp: null
  labels:
    app.kubernetes.io/part-of: holdfast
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
        description: |-
          FencingProfile says how Holdfast fences a set of nodes: through which devices, such as BMCs, it powers off a lost
          node so that the node cannot write any more. The status says whether that would work now.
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
            description: Spec says which devices fence which nodes.
            properties:
              afterRelease:
                default: PowerOn
                description: |-
                  AfterRelease says what happens to a node that Holdfast has powered off, once its pods are released to start
                  elsewhere. PowerOn powers the node on again. StayOff leaves it off.
                enum:
                - PowerOn
                - StayOff
                type: string
              apps:
                default:
                  preventFence: Allow
                description: Apps limits what the settings of one app can do to the
                  other apps on its node.
                properties:
                  fenceLivingHost:
                    default: Deny
                    description: |-
                      FenceLivingHost says whether apps can have a node powered off that still shows signs of life. With Deny, Holdfast
                      ignores whenNotServing: Fence and whenPodCannotEnd: Fence of all apps, and each of them has a finding that says so.
                    enum:
                    - Allow
                    - Deny
                    type: string
                  preventFence:
                    default: Allow
                    description: |-
                      PreventFence says whether one app can prevent or delay a fence that another app on the node asks for. With Allow,
                      the most careful app decides whether and when the node is powered off. With Deny, one app in mode Enforce that
                      asks for a fence is enough, and the shortest wait counts.
                    enum:
                    - Allow
                    - Deny
                    type: string
                type: object
              awaitRebootSeconds:
                default: 600
                description: |-
                  AwaitRebootSeconds is how long a node gets to come back by itself before Holdfast fences it. It applies after the
                  node has announced its shutdown, after a power outage that hit other nodes too, and if the node's pods can run
                  nowhere else. Set it above your slowest boot.
                format: int32
                maximum: 86400
                minimum: 1
                type: integer
              checkEverySeconds:
                default: 60
                description: |-
                  CheckEverySeconds is how often Holdfast reads each device to check that it is ready. A device that fails is read
                  every 10 s. The device of a fence agent is read at most every 10 minutes, or every minute while it fails.
                format: int32
                maximum: 3600
                minimum: 5
                type: integer
              drills:
                description: |-
                  Drills schedules regular tests of the devices, for which each node is drained and shut down in turn. If it is
                  unset, a drill runs only on request.
                properties:
                  everyDays:
                    default: 90
                    description: EveryDays is the number of days between two drills
                      of a node.
                    format: int32
                    maximum: 3650
                    minimum: 1
                    type: integer
                  fromHour:
                    description: FromHour is the hour of the day, in UTC, from which
                      drills may begin.
                    format: int32
                    maximum: 23
                    minimum: 0
                    type: integer
                  untilHour:
                    description: |-
                      UntilHour is the hour, in UTC, from which no more drills begin. An hour before fromHour is on the next day. If
                      both hours are equal, drills may begin at any time.
                    format: int32
                    maximum: 23
                    minimum: 0
                    type: integer
                required:
                - fromHour
                - untilHour
                type: object
              eraseLocalVolumes:
                description: |-
                  EraseLocalVolumes says whether a method whose Off command erases local disks, as the stop of an EC2 instance does,
                  may fence a node that has local PersistentVolumes, or the only good replica of a Longhorn volume. With Deny,
                  Holdfast uses another method or reboots the node, and refuses a drill.
                  If it is unset, Deny applies. Such a method is never used if no pod of the node can move.
                enum:
                - Allow
                - Deny
                type: string
              floors:
                default:
                  confirmAfterSeconds: 5
                description: Floors are lower limits for the timings of all apps on
                  the selected nodes.
                properties:
                  confirmAfterSeconds:
                    default: 5
                    description: |-
                      ConfirmAfterSeconds is the shortest silence after which Holdfast powers off a node whose power is on, whatever
                      its apps ask for. To keep kernel crash dumps, allow enough time for a dump and a reboot.
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                type: object
              levels:
                description: Levels are groups of fencing methods, in order of preference.
                  Holdfast commands the first usable method.
                items:
                  description: FencingLevel is a group of methods. Holdfast goes through
                    the levels in order, and commands the first usable method.
                  properties:
                    methods:
                      description: Methods are the ways to fence a node at this level.
                      items:
                        description: |-
                          FencingMethod is one way to fence a node, which alone is enough to prove that the node cannot write. A method has
                          exactly one of ipmi, device, devices, detach and blocklist.
                        properties:
                          blocklist:
                            description: |-
                              Blocklist fences a node by putting it on Ceph's blocklist, and needs no device. Write it as blocklist: {}. The
                              node stays on. The profile and the apps must accept this with minimumProof: Detached.
                            type: object
                          detach:
                            description: |-
                              Detach fences a node by detaching its guarded volumes, and needs no device. The node stays on. The profile and
                              the apps must accept this with minimumProof: Detached.
                            properties:
                              drivers:
                                description: |-
                                  Drivers are the names of CSI drivers whose detach cuts a node off from a volume without the node's help. Drivers
                                  for which that is known to be false, such as those of Ceph and Longhorn, are refused.
                                items:
                                  maxLength: 63
                                  minLength: 1
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: set
                                x-kubernetes-validations:
                                - message: 'detach.drivers names a driver whose detach
                                    does not cut a host off, such as those of Ceph,
                                    Longhorn, LINSTOR, democratic-csi or a file share:
                                    remove it, and use a fence device for its volumes'
                                  rule: self.all(d, !d.lowerAscii().matches('csi[.]ceph[.]com|longhorn|linstor|democratic-csi|topolvm|(nfs|smb)[.]csi[.]k8s[.]io|efs[.]csi[.]aws|(file|blob)[.]csi[.]azure|filestore[.]csi'))
                            required:
                            - drivers
                            type: object
                          device:
                            description: Device controls one fence device of each
                              node through a driver, such as redfish.
                            properties:
                              address:
                                description: |-
                                  Address is the API endpoint of a cloud or a hypervisor, which serves all selected nodes. Only ec2, vsphere and
                                  proxmox take it. They find each machine by its Node. For ec2, the default is the public endpoint of each
                                  instance's region.
                                maxLength: 253
                                minLength: 1
                                type: string
                              credentialsSecretRef:
                                description: |-
                                  CredentialsSecretRef names the Secret for all nodes that have none of their own. The Secret has the keys username
                                  and password. For a fence agent it has a key for each secret parameter. Without a Secret, ec2 uses the identity
                                  of the manager's pod.
                                properties:
                                  name:
                                    description: Name of a Secret in Holdfast's namespace.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                              driver:
                                description: Driver is ipmi, redfish, metal3, ec2,
                                  vsphere, proxmox, or agent for a fence agent of
                                  Pacemaker.
                                maxLength: 63
                                minLength: 1
                                type: string
                              hostTemplate:
                                description: |-
                                  HostTemplate describes the device of every selected node that is not listed in hosts. In its values,
                                  ${metadata.name}, ${metadata.labels['KEY']}, ${metadata.annotations['KEY']}, ${status.addresses['InternalIP']}
                                  and ${spec.providerID} stand for fields of the Node. ${spec.providerID.last} is the part of the provider ID after
                                  its last slash.
                                properties:
                                  address:
                                    description: Address is the address of each node's
                                      device, as in hosts. It may refer to fields
                                      of the Node.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  identityCheck:
                                    description: |-
                                      IdentityCheck is as in hosts. The default is SystemUUID. With AddressOnly, a wrong address can power off another
                                      machine.
                                    enum:
                                    - SystemUUID
                                    - AddressOnly
                                    type: string
                                  options:
                                    additionalProperties:
                                      type: string
                                    description: Options of the driver for each node.
                                      Their values may refer to fields of the Node.
                                    maxProperties: 16
                                    type: object
                                type: object
                              hosts:
                                description: Hosts lists the device of each node.
                                items:
                                  description: HostDevice is the fence device of one
                                    node.
                                  properties:
                                    address:
                                      description: |-
                                        Address is the device's IP address or DNS name. It may have a port, or be a URL as a browser shows it. IPMI
                                        ignores the port of the web interface. For the driver metal3 it is NAMESPACE/NAME of the BareMetalHost. It is
                                        required, except for ec2, for some fence agents, and if the method has an address.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    credentialsSecretRef:
                                      description: CredentialsSecretRef replaces the
                                        method's Secret for this node.
                                      properties:
                                        name:
                                          description: Name of a Secret in Holdfast's
                                            namespace.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - name
                                      type: object
                                    identityCheck:
                                      description: |-
                                        IdentityCheck says how Holdfast checks that the device belongs to the node. With SystemUUID, the default, the
                                        device must report the Node's system UUID or the pinned one, unless it reports none and a drill has verified it.
                                        AddressOnly trusts the address: a wrong address can then power off another machine, and the node's pods are
                                        released while they still write.
                                      enum:
                                      - SystemUUID
                                      - AddressOnly
                                      type: string
                                    nodeName:
                                      description: NodeName is the name of the Node.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    options:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        Options of the driver for this node, such as the fingerprint of the device's certificate. They take precedence
                                        over the method's options.
                                      maxProperties: 16
                                      type: object
                                    pinnedSystemUUID:
                                      description: |-
                                        PinnedSystemUUID is the UUID that the device must report. The default is the Node's status.nodeInfo.systemUUID.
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
                                description: Options of the driver for all nodes.
                                  Do not put secrets here.
                                maxProperties: 16
                                type: object
                              port:
                                description: Port of the devices. The default is the
                                  usual port of the driver's protocol.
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
                            description: |-
                              Devices are several devices of each node that must all be off, such as the outlets of two power supplies.
                              Holdfast commands them together.
                            items:
                              description: DeviceMethod controls one fence device
                                of each node through a driver of the manager.
                              properties:
                                address:
                                  description: |-
                                    Address is the API endpoint of a cloud or a hypervisor, which serves all selected nodes. Only ec2, vsphere and
                                    proxmox take it. They find each machine by its Node. For ec2, the default is the public endpoint of each
                                    instance's region.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                credentialsSecretRef:
                                  description: |-
                                    CredentialsSecretRef names the Secret for all nodes that have none of their own. The Secret has the keys username
                                    and password. For a fence agent it has a key for each secret parameter. Without a Secret, ec2 uses the identity
                                    of the manager's pod.
                                  properties:
                                    name:
                                      description: Name of a Secret in Holdfast's
                                        namespace.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - name
                                  type: object
                                driver:
                                  description: Driver is ipmi, redfish, metal3, ec2,
                                    vsphere, proxmox, or agent for a fence agent of
                                    Pacemaker.
                                  maxLength: 63
                                  minLength: 1
                                  type: string
                                hostTemplate:
                                  description: |-
                                    HostTemplate describes the device of every selected node that is not listed in hosts. In its values,
                                    ${metadata.name}, ${metadata.labels['KEY']}, ${metadata.annotations['KEY']}, ${status.addresses['InternalIP']}
                                    and ${spec.providerID} stand for fields of the Node. ${spec.providerID.last} is the part of the provider ID after
                                    its last slash.
                                  properties:
                                    address:
                                      description: Address is the address of each
                                        node's device, as in hosts. It may refer to
                                        fields of the Node.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    identityCheck:
                                      description: |-
                                        IdentityCheck is as in hosts. The default is SystemUUID. With AddressOnly, a wrong address can power off another
                                        machine.
                                      enum:
                                      - SystemUUID
                                      - AddressOnly
                                      type: string
                                    options:
                                      additionalProperties:
                                        type: string
                                      description: Options of the driver for each
                                        node. Their values may refer to fields of
                                        the Node.
                                      maxProperties: 16
                                      type: object
                                  type: object
                                hosts:
                                  description: Hosts lists the device of each node.
                                  items:
                                    description: HostDevice is the fence device of
                                      one node.
                                    properties:
                                      address:
                                        description: |-
                                          Address is the device's IP address or DNS name. It may have a port, or be a URL as a browser shows it. IPMI
                                          ignores the port of the web interface. For the driver metal3 it is NAMESPACE/NAME of the BareMetalHost. It is
                                          required, except for ec2, for some fence agents, and if the method has an address.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      credentialsSecretRef:
                                        description: CredentialsSecretRef replaces
                                          the method's Secret for this node.
                                        properties:
                                          name:
                                            description: Name of a Secret in Holdfast's
                                              namespace.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - name
                                        type: object
                                      identityCheck:
                                        description: |-
                                          IdentityCheck says how Holdfast checks that the device belongs to the node. With SystemUUID, the default, the
                                          device must report the Node's system UUID or the pinned one, unless it reports none and a drill has verified it.
                                          AddressOnly trusts the address: a wrong address can then power off another machine, and the node's pods are
                                          released while they still write.
                                        enum:
                                        - SystemUUID
                                        - AddressOnly
                                        type: string
                                      nodeName:
                                        description: NodeName is the name of the Node.
                                        maxLength: 253
                                        minLength: 1
                                        type: string
                                      options:
                                        additionalProperties:
                                          type: string
                                        description: |-
                                          Options of the driver for this node, such as the fingerprint of the device's certificate. They take precedence
                                          over the method's options.
                                        maxProperties: 16
                                        type: object
                                      pinnedSystemUUID:
                                        description: |-
                                          PinnedSystemUUID is the UUID that the device must report. The default is the Node's status.nodeInfo.systemUUID.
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
                                  description: Options of the driver for all nodes.
                                    Do not put secrets here.
                                  maxProperties: 16
                                  type: object
                                port:
                                  description: Port of the devices. The default is
                                    the usual port of the driver's protocol.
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
                            description: IPMI controls BMCs by IPMI 2.0 over LAN.
                              It is a shorter way to write a device with the driver
                              ipmi.
                            properties:
                              cipherSuite:
                                default: 3
                                description: |-
                                  CipherSuite is 3 (HMAC-SHA1, AES-128) or 17 (HMAC-SHA256, AES-128). Most BMCs support 3. Use 17 if the BMC offers
                                  it. Holdfast does not fall back to the other suite.
                                enum:
                                - 3
                                - 17
                                format: int32
                                type: integer
                              credentialsSecretRef:
                                description: |-
                                  CredentialsSecretRef names the Secret for all nodes that have none of their own. The Secret has the keys username
                                  and password.
                                properties:
                                  name:
                                    description: Name of a Secret in Holdfast's namespace.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                              hosts:
                                description: Hosts lists the BMC of each node.
                                items:
                                  description: HostDevice is the fence device of one
                                    node.
                                  properties:
                                    address:
                                      description: |-
                                        Address is the device's IP address or DNS name. It may have a port, or be a URL as a browser shows it. IPMI
                                        ignores the port of the web interface. For the driver metal3 it is NAMESPACE/NAME of the BareMetalHost. It is
                                        required, except for ec2, for some fence agents, and if the method has an address.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    credentialsSecretRef:
                                      description: CredentialsSecretRef replaces the
                                        method's Secret for this node.
                                      properties:
                                        name:
                                          description: Name of a Secret in Holdfast's
                                            namespace.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - name
                                      type: object
                                    identityCheck:
                                      description: |-
                                        IdentityCheck says how Holdfast checks that the device belongs to the node. With SystemUUID, the default, the
                                        device must report the Node's system UUID or the pinned one, unless it reports none and a drill has verified it.
                                        AddressOnly trusts the address: a wrong address can then power off another machine, and the node's pods are
                                        released while they still write.
                                      enum:
                                      - SystemUUID
                                      - AddressOnly
                                      type: string
                                    nodeName:
                                      description: NodeName is the name of the Node.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    options:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        Options of the driver for this node, such as the fingerprint of the device's certificate. They take precedence
                                        over the method's options.
                                      maxProperties: 16
                                      type: object
                                    pinnedSystemUUID:
                                      description: |-
                                        PinnedSystemUUID is the UUID that the device must report. The default is the Node's status.nodeInfo.systemUUID.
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
                                description: Port is the UDP port of the BMCs.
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
                            description: Name identifies the method in status, events
                              and messages. It must be unique over all levels.
                            maxLength: 63
                            minLength: 1
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          settleSeconds:
                            default: 20
                            description: |-
                              SettleSeconds is how long an accepted Off command may take to have its effect. If the device still reads On after
                              that time, the attempt is Superseded and another may follow. It must not be shorter than timeoutSeconds.
                            format: int32
                            maximum: 600
                            minimum: 1
                            type: integer
                          timeoutSeconds:
                            default: 5
                            description: |-
                              TimeoutSeconds limits one call to the device. An Off command that gets no answer in time is recorded as Unclear.
                              If the leader dies during a call, the next leader may wait this long. Fence agents need 20 or more.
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
                            or device or devices or detach or blocklist'
                          rule: '(has(self.ipmi) ? 1 : 0) + (has(self.device) ? 1
                            : 0) + (has(self.devices) ? 1 : 0) + (has(self.detach)
                            ? 1 : 0) + (has(self.blocklist) ? 1 : 0) == 1'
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
                description: |-
                  MinimumProof is the weakest proof that apps on the selected nodes may accept. PowerOff needs a fence device, or a
                  machine that is gone. SelfFenced also allows a hardware watchdog, Attested also a HostAttestation, and Detached
                  also detached volumes and Ceph's blocklist. An app must accept the proof too, in onHostLoss.minimumProof.
                enum:
                - PowerOff
                - SelfFenced
                - Attested
                - Detached
                type: string
              nodeSelector:
                description: |-
                  NodeSelector selects the nodes of this profile, and must not be empty. Listing a node under a method does not
                  select it. If two profiles select a node, neither fences it.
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
            description: |-
              Status says whether the selected nodes could be fenced now. Until the manager has written it, observedGeneration
              is -1, so that tools such as Flux wait.
            properties:
              conditions:
                description: Conditions sum up the profile. Ready is True if it selects
                  nodes, and all of them could be fenced now.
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
              contradicted:
                description: Contradicted lists the devices that have read Off while
                  their nodes ran. They prove nothing, and get no Off command.
                items:
                  description: ContradictedDevice is a device that has read Off while
                    its node ran.
                  properties:
                    bootID:
                      description: BootID is the boot in which the device last read
                        Off falsely.
                      type: string
                    device:
                      description: Device is the device's address, with port and plug
                        if they are set.
                      type: string
                    lastOffAt:
                      description: LastOffAt is set once the device reads On while
                        the node runs. The entry ends five minutes after this time,
                        or with the boot.
                      format: date-time
                      type: string
                    nodeName:
                      description: NodeName is the node for which the profile lists
                        the device.
                      type: string
                  required:
                  - bootID
                  - device
                  - nodeName
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              drill:
                description: Drill is the current or most recent drill.
                properties:
                  bootID:
                    description: BootID is the node's boot ID when the drill began.
                    type: string
                  cordoned:
                    description: Cordoned is true while the drill keeps the node cordoned.
                    type: boolean
                  finishedAt:
                    description: FinishedAt is when the drill ended.
                    format: date-time
                    type: string
                  message:
                    description: Message says what the drill waits for, or why it
                      failed or was refused.
                    type: string
                  methods:
                    description: Methods has the result for each method, once the
                      node has been told to shut down.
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
                          description: Method is the name of the method.
                          type: string
                        nodeName:
                          description: |-
                            NodeName is the node for which the profile lists the device. It differs from the tested node if the devices of
                            the two nodes were swapped.
                          type: string
                        offMilliseconds:
                          description: OffMilliseconds is how long the Off command
                            took.
                          format: int64
                          type: integer
                        result:
                          description: |-
                            Result is empty at first, and Commanded while the Off command may be under way. It ends as Works, Broken (a
                            command has failed), Wrong (the device is another machine's) or Untested.
                          type: string
                        turnedOff:
                          description: |-
                            TurnedOff is true if the device has turned off together with the tested node. Holdfast powers such a device on
                            again.
                          type: boolean
                      required:
                      - method
                      - nodeName
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  nodeName:
                    description: NodeName is the node that is tested.
                    type: string
                  request:
                    description: |-
                      Request is the value of the annotation guard.holdfast.dev/drill that requested the drill. A scheduled drill keeps
                      the value of the last request.
                    type: string
                  scheduled:
                    description: Scheduled is true if spec.drills started the drill.
                    type: boolean
                  startedAt:
                    description: StartedAt is when the drill began.
                    format: date-time
                    type: string
                  step:
                    description: Step is the current step of the drill, or its result.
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
                    description: SystemUUID is the node's system UUID when the drill
                      began.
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
                description: DrillFailedAt is when a drill last failed. Scheduled
                  drills are suspended until a requested drill passes.
                format: date-time
                type: string
              hosts:
                description: Hosts is the number of selected nodes.
                format: int32
                type: integer
              lastDrill:
                description: LastDrill is when a drill last passed.
                format: date-time
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                type: integer
              otherMethods:
                description: OtherMethods has entries for the nodes' further methods,
                  at most 500. Those that are not ready come first.
                items:
                  description: HostReadiness says whether one method could fence one
                    node now.
                  properties:
                    account:
                      description: Account is the cloud account and region in which
                        the machine read On in that boot, or a hypervisor's ID of
                        that machine.
                      type: string
                    device:
                      description: Device is the device's address, with port and plug
                        if they are set.
                      type: string
                    erases:
                      description: Erases names the data that the method's Off command
                        erases, if there is any.
                      type: string
                    identity:
                      description: 'Identity says whether the device reported the
                        node''s identity: Matches, Differs or Unchecked.'
                      type: string
                    lastGoodRead:
                      description: LastGoodRead is when the device last answered with
                        the right identity.
                      format: date-time
                      type: string
                    message:
                      description: Message describes the problem, or names the checks
                        that are turned off.
                      type: string
                    method:
                      description: Method is the name of the method.
                      type: string
                    nodeName:
                      description: NodeName is the name of the Node.
                      type: string
                    onInBoot:
                      description: OnInBoot is the node's boot ID at the time when
                        this device last read On.
                      type: string
                    power:
                      description: 'Power is what the device last read: On, Off, Gone
                        or Unreadable.'
                      type: string
                    ready:
                      description: Ready is True if the method could fence the node
                        now, and False otherwise.
                      type: string
                    reason:
                      description: Reason names the state, such as DeviceReady or
                        DeviceUnreadable.
                      type: string
                    reboots:
                      description: Reboots is true if such a method can reboot the
                        node instead, which keeps that data.
                      type: boolean
                    untrustedCertificate:
                      description: |-
                        UntrustedCertificate is the SHA-256 fingerprint of the device's certificate, if the certificate is neither trusted nor
                        pinned. `kubectl guard pin-certificates` pins it. It is empty if the device shows another certificate than the pinned one.
                      type: string
                  required:
                  - nodeName
                  - ready
                  - reason
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              readiness:
                description: |-
                  Readiness has one entry for each node: its first method that is ready, or the reason why the node cannot be
                  fenced.
                items:
                  description: HostReadiness says whether one method could fence one
                    node now.
                  properties:
                    account:
                      description: Account is the cloud account and region in which
                        the machine read On in that boot, or a hypervisor's ID of
                        that machine.
                      type: string
                    device:
                      description: Device is the device's address, with port and plug
                        if they are set.
                      type: string
                    erases:
                      description: Erases names the data that the method's Off command
                        erases, if there is any.
                      type: string
                    identity:
                      description: 'Identity says whether the device reported the
                        node''s identity: Matches, Differs or Unchecked.'
                      type: string
                    lastGoodRead:
                      description: LastGoodRead is when the device last answered with
                        the right identity.
                      format: date-time
                      type: string
                    message:
                      description: Message describes the problem, or names the checks
                        that are turned off.
                      type: string
                    method:
                      description: Method is the name of the method.
                      type: string
                    nodeName:
                      description: NodeName is the name of the Node.
                      type: string
                    onInBoot:
                      description: OnInBoot is the node's boot ID at the time when
                        this device last read On.
                      type: string
                    power:
                      description: 'Power is what the device last read: On, Off, Gone
                        or Unreadable.'
                      type: string
                    ready:
                      description: Ready is True if the method could fence the node
                        now, and False otherwise.
                      type: string
                    reason:
                      description: Reason names the state, such as DeviceReady or
                        DeviceUnreadable.
                      type: string
                    reboots:
                      description: Reboots is true if such a method can reboot the
                        node instead, which keeps that data.
                      type: boolean
                    untrustedCertificate:
                      description: |-
                        UntrustedCertificate is the SHA-256 fingerprint of the device's certificate, if the certificate is neither trusted nor
                        pinned. `kubectl guard pin-certificates` pins it. It is empty if the device shows another certificate than the pinned one.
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
                description: Ready is the number of nodes that could be fenced now.
                format: int32
                type: integer
              refuted:
                description: |-
                  Refuted lists the devices that drills have shown not to belong to their nodes. Holdfast does not use them,
                  whatever their identityCheck, until a drill has verified them.
                items:
                  description: RefutedDevice is a device that a drill has shown not
                    to belong to a node.
                  properties:
                    device:
                      description: Device is the device's address, with port and plug
                        if they are set.
                      type: string
                    message:
                      description: Message says what the drill has seen.
                      type: string
                    method:
                      description: Method is the name of the method.
                      type: string
                    nodeName:
                      description: NodeName is the node for which the profile lists
                        the device.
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
                description: Unready is the number of nodes that could not be fenced
                  now.
                format: int32
                type: integer
              verified:
                description: Verified lists the devices that drills have shown to
                  belong to their nodes.
                items:
                  description: VerifiedDevice is a device that a drill has shown to
                    belong to a node.
                  properties:
                    at:
                      description: At is when the drill verified the device.
                      format: date-time
                      type: string
                    device:
                      description: Device is the device's address, with port and plug
                        if they are set. If it changes, a new drill is needed.
                      type: string
                    method:
                      description: Method is the name of the method.
                      type: string
                    nodeName:
                      description: NodeName is the name of the Node.
                      type: string
                    offMilliseconds:
                      description: OffMilliseconds is the time from the Off command
                        until the device read Off.
                      format: int64
                      type: integer
                    systemUUID:
                      description: SystemUUID identifies the machine that was tested.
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
status:
  acceptedNames:
    kind: ""
    plural: ""
  conditions: null
  storedVersions: null
