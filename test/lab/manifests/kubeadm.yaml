# Copyright The Holdfast Authors.
# SPDX-License-Identifier: Apache-2.0
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: "{{.Host.Address}}"}
nodeRegistration: {name: "{{.Host.Name}}", criSocket: "unix://{{.Socket}}", taints: []}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: "{{.Version}}"
imageRepository: "{{.Repository}}"
controlPlaneEndpoint: "{{.Balancer}}"
encryptionAlgorithm: ECDSA-P256
networking: {serviceSubnet: "{{.Services}}"}
apiServer:
  certSANs: [127.0.0.1]
etcd:
  local:
    imageTag: "{{.Version}}"
    extraArgs:
    # All members start together, so none has to join.
    - {name: initial-cluster, value: "{{range $i, $m := .Members}}{{if $i}},{{end}}{{$m.Name}}=https://{{$m.Address}}:2380{{end}}"}
    - {name: unsafe-no-fsync, value: "true"}
