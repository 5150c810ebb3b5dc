// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
)

func TestDefaultsAreThoseOfTheAPI(t *testing.T) {
	for _, c := range []struct {
		file, field string
		value       any
	}{
		{"guardedstatefulapp", "ConfirmAfterSeconds", defaultConfirmAfterSeconds}, {"guardedstatefulapp", "StartupSeconds", defaultStartupSeconds},
		{"fencingprofile", "TimeoutSeconds", defaultTimeoutSeconds}, {"fencingprofile", "SettleSeconds", defaultSettleSeconds},
		{"guardconfig", "Count", defaultFenceBudget}, {"guardconfig", "Trusted", "{" + strings.Join(defaultProviders, ",") + "}"},
	} {
		source, err := os.ReadFile("../../../api/v1alpha1/" + c.file + ".go")
		if err != nil {
			t.Fatal(err)
		}
		if !regexp.MustCompile(`kubebuilder:default=` + regexp.QuoteMeta(fmt.Sprint(c.value)) + `\n(\t//.*\n)*\t` + c.field + ` `).Match(source) {
			t.Errorf("the default of %s is not %v", c.field, c.value)
		}
	}
}

func TestTextFromTheClusterStaysAComment(t *testing.T) {
	const hostile = "x\n---\nkind: Secret\u2028kind: Pod\rkind: Job"
	var out strings.Builder
	if err := (Plan{Obstacles: []string{hostile}, Found: []string{hostile}, After: []Step{{hostile, []string{hostile}}}, Expect: []string{hostile}}).Write(&out); err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.FieldsFunc(out.String(), func(r rune) bool { return strings.ContainsRune("\n\r\u2028", r) }) {
		if !strings.HasPrefix(line, "#") {
			t.Errorf("this line is no comment: %q", line)
		}
	}
}

// emptyCluster has no objects but those that Make is given.
type emptyCluster struct{}

func (emptyCluster) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return &meta.NoKindMatchError{}
}

func (emptyCluster) List(context.Context, client.ObjectList, ...client.ListOption) error { return nil }

// BenchmarkLongestList leaves one node out of the list, so that the profile's selector names all others.
func BenchmarkLongestList(b *testing.B) {
	nodes := make([]corev1.Node, bmclist.MaxBMCs+1)
	var rows strings.Builder
	rows.WriteString("node,bmc,user,password\n")
	for i := range nodes {
		name := fmt.Sprint("node-", i)
		nodes[i].Name, nodes[i].Labels = name, map[string]string{corev1.LabelOSStable: "linux", corev1.LabelHostname: name}
		if i > 0 {
			fmt.Fprintf(&rows, "%s,bmc-%[2]d.example.com,fencer,secret-%[2]d\n", name, i)
		}
	}
	for b.Loop() {
		list, err := bmclist.Read(strings.NewReader(rows.String()), nodes)
		if err != nil {
			b.Fatal(err)
		}
		plan, err := Make(b.Context(), emptyCluster{}, nodes, Options{BMCs: list, Driver: "redfish"})
		if err != nil {
			b.Fatal(err)
		}
		if err := plan.Write(io.Discard); err != nil {
			b.Fatal(err)
		}
	}
}
