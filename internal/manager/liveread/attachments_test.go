// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package liveread

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"
	storageclient "k8s.io/client-go/kubernetes/typed/storage/v1"
	"k8s.io/client-go/rest"
)

// An answer that is cut short anywhere gives an error, or still has every attachment of the host.
func TestListOfAttachmentsIsWholeOrFails(t *testing.T) {
	all := &storagev1.VolumeAttachmentList{TypeMeta: metav1.TypeMeta{APIVersion: "storage.k8s.io/v1", Kind: "VolumeAttachmentList"}}
	for i, host := range []string{"a", "ab", "a", "b"} {
		all.Items = append(all.Items, storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("csi-", i)},
			Spec: storagev1.VolumeAttachmentSpec{Attacher: "a", NodeName: host}, Status: storagev1.VolumeAttachmentStatus{Attached: true}})
	}
	whole, err := runtime.Encode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), all)
	if err != nil {
		t.Fatal(err)
	}
	lengths := make(chan int, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(whole[:<-lengths]) }))
	defer server.Close()
	reader := Attachments{Storage: storageclient.NewForConfigOrDie(&rest.Config{Host: server.URL, QPS: -1}).RESTClient()}
	for length := range len(whole) + 1 {
		lengths <- length
		var got storagev1.VolumeAttachmentList
		err := reader.List(t.Context(), &got, onHost("a"))
		complete := equality.Semantic.DeepEqual(got.Items, []storagev1.VolumeAttachment{all.Items[0], all.Items[2]})
		if err == nil && !complete || err != nil && length == len(whole) {
			t.Errorf("%d of %d bytes give %v and the error %v", length, len(whole), got.Items, err)
		}
	}
}

func onHost(name string) OnHosts {
	one := OnHosts{&Hosts{}}
	one.Add(name, 1)
	return one
}
