// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"fmt"
	"os"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

// issueCertificates creates all certificates and kubeconfigs. Every component has its own identity.
func (l *Lab) issueCertificates() (certificates, error) {
	authority, err := pki.New(l.path("pki"))
	if err != nil {
		return certificates{}, err
	}
	ids := certificates{CA: authority.CA()}
	if ids.APIServer, err = authority.Issue(apiCertificate()); err != nil {
		return ids, err
	}
	if ids.KubeletClient, err = authority.Issue(pki.Subject{File: "apiserver-kubelet-client", User: kubeletClientUser}); err != nil {
		return ids, err
	}
	if ids.ServiceAccounts, err = authority.KeyPair("service-accounts"); err != nil {
		return ids, err
	}
	bmcs := pki.Subject{File: "bmc"}
	for _, h := range l.state.Hosts {
		bmcs.IPs = append(bmcs.IPs, bmcAddress(h.Number))
	}
	if _, err := authority.Issue(bmcs); err != nil {
		return ids, err
	}
	for _, s := range l.clients() {
		pair, err := authority.Issue(s)
		if err != nil {
			return ids, err
		}
		if err := l.writeKubeconfig(l.path("pki", s.File+".kubeconfig"), l.apiURL(1), pair); err != nil {
			return ids, err
		}
	}
	admin, err := authority.Issue(pki.Subject{File: "admin", User: "lab-admin", Groups: []string{"system:masters"}})
	if err != nil {
		return ids, err
	}
	for n, server := range l.state.APIServers {
		url := fmt.Sprintf("https://127.0.0.1:%d", server.Port)
		if err := l.writeKubeconfig(l.kubeconfigPath(n+1), url, admin); err != nil {
			return ids, err
		}
	}
	return ids, nil
}

// Users whose rights are set by objects that the lab installs, see objects.go.
const (
	kubeletClientUser = "lab:apiserver-kubelet-client"
	attacherUser      = "lab:csi-attacher"
)

// clients are the users that reach the API from inside the lab.
func (l *Lab) clients() []pki.Subject {
	subjects := []pki.Subject{
		{File: "kube-controller-manager", User: "system:kube-controller-manager"},
		{File: "kube-scheduler", User: "system:kube-scheduler"},
		{File: "kube-proxy", User: "system:kube-proxy"},
		{File: "csi-attacher", User: attacherUser},
		{File: "provisioner", User: "lab:provisioner", Groups: []string{"system:masters"}},
		{File: "snapshotter", User: "lab:snapshotter", Groups: []string{"system:masters"}},
	}
	if l.kubeRouter() {
		subjects = append(subjects, pki.Subject{File: "kube-router", User: kubeRouterUser})
	}
	if l.cilium() {
		subjects = append(subjects, pki.Subject{File: "cilium", User: "lab:cilium", Groups: []string{"system:masters"}})
	}
	if l.cloud() {
		subjects = append(subjects, owners()...)
	}
	for _, h := range l.slots() {
		subjects = append(subjects, pki.Subject{
			File: "kubelet-" + h.Name(), User: "system:node:" + h.Name(), Groups: []string{"system:nodes"},
			DNS: []string{h.Name()}, IPs: append(h.addresses(), "127.0.0.1"),
		})
	}
	return subjects
}

// Authority returns the path of the certificate that signed all others of the lab.
func (l *Lab) Authority() string { return l.path("pki", "ca.crt") }

func (l *Lab) kubeconfigPath(server int) string {
	if server == 1 {
		return l.path("kubeconfig")
	}
	return l.path(fmt.Sprintf("kubeconfig-%d", server))
}

func (l *Lab) writeKubeconfig(path, server string, client pki.Pair) error {
	content := map[string][]byte{}
	for _, file := range []string{l.Authority(), client.Cert, client.Key} {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		content[file] = text
	}
	config := clientcmdapi.NewConfig()
	config.Clusters["lab"] = &clientcmdapi.Cluster{Server: server, CertificateAuthorityData: content[l.Authority()]}
	config.AuthInfos["lab"] = &clientcmdapi.AuthInfo{ClientCertificateData: content[client.Cert], ClientKeyData: content[client.Key]}
	config.Contexts["lab"] = &clientcmdapi.Context{Cluster: "lab", AuthInfo: "lab"}
	config.CurrentContext = "lab"
	return clientcmd.WriteToFile(*config, path)
}

// Kubeconfig returns the path of the administrator's kubeconfig. It uses the first API server, through a port of the
// machine.
func (l *Lab) Kubeconfig() string { return l.kubeconfigPath(1) }

// KubeconfigOf is Kubeconfig for API server 1 or 2.
func (l *Lab) KubeconfigOf(server int) (string, error) {
	if server < 1 || server > len(l.state.APIServers) {
		return "", fmt.Errorf("lab %q has API servers 1 to %d, not %d; `bin/lab up --apiservers 2` makes two", l.state.Name, len(l.state.APIServers), server)
	}
	return l.kubeconfigPath(server), nil
}

// RESTConfig returns the administrator's configuration for the first API server, without a client-side rate limit.
func (l *Lab) RESTConfig() (*rest.Config, error) {
	config, err := clientcmd.BuildConfigFromFlags("", l.Kubeconfig())
	if err != nil {
		return nil, err
	}
	config.QPS, config.Burst = -1, -1
	return config, nil
}
