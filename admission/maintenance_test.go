// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// announceMaintenance returns a patch that announces maintenance.
func announceMaintenance(value string) string {
	return `{"metadata":{"annotations":{"` + v1alpha1.AnnotationMaintenance + `":"` + value + `"}}}`
}

func timeIn(d time.Duration) string { return time.Now().Add(d).UTC().Format(time.RFC3339) }

const endMaintenance = `{"metadata":{"annotations":{"guard.holdfast.dev/maintenance":null}}}`

var (
	inMaintenance = map[string]string{v1alpha1.AnnotationMaintenance: "2026-01-02T03:04:05Z"}
	valueHints    = []string{"guard.holdfast.dev/maintenance=", "node x-", "30m", "2026-12-21T18:00:00Z", "a week (168h) at most"}
)

// maintenanceAttempts are requests that set or remove the maintenance annotation.
var maintenanceAttempts = map[string]clusterAttempt{
	"a maintainer may set a duration":                                       {node(carries, nil), maintainer, change(announceMaintenance("30m")), "", nil},
	"a maintainer may set an end time":                                      {node(carries, nil), maintainer, change(announceMaintenance(timeIn(time.Hour))), "", nil},
	"a maintainer may set it on a host without guarded pods":                {node(nil, nil), maintainer, change(announceMaintenance("168h")), "", nil},
	"a maintainer may change it":                                            {node(carries, inMaintenance), maintainer, change(announceMaintenance("2h")), "", nil},
	"a maintainer may remove it":                                            {node(carries, inMaintenance), maintainer, change(endMaintenance), "", nil},
	"a maintainer may not change other keys":                                {node(carries, nil), maintainer, change(withOurs), nodePolicy + "NodeKeys", nil},
	"a user without the verb may not set it":                                {node(carries, nil), alice, change(announceMaintenance("30m")), maintainedPolicy + "MaintenanceKey", []string{"verb maintain", "nodes.guard.holdfast.dev x-", "alice does not have", "holdfast-maintainer"}},
	"a user without the verb may not set it on a host without guarded pods": {node(nil, nil), alice, change(announceMaintenance("30m")), maintainedPolicy + "MaintenanceKey", nil},
	"a user without the verb may not set it through nodes/status":           {node(carries, nil), alice, changeStatus(announceMaintenance("30m")), maintainedPolicy + "MaintenanceKey", nil},
	"a user without the verb may not remove it":                             {node(carries, inMaintenance), alice, change(endMaintenance), maintainedPolicy + "MaintenanceKey", nil},
	"the verb override is not enough":                                       {node(carries, nil), overrider, change(announceMaintenance("30m")), maintainedPolicy + "MaintenanceKey", nil},
	"a kubelet may not set it on its own node":                              {node(carries, nil), kubeletOfNode, changeStatus(announceMaintenance("30m")), maintainedPolicy + "MaintenanceKey", nil},
	"a kubelet may not create its node with it":                             {node(nil, nil), ownKubelet, createOther(node(nil, inMaintenance)), maintainedPolicy + "MaintenanceKey", nil},
	"Holdfast may set an end time":                                          {node(carries, nil), holdfast, change(announceMaintenance(timeIn(time.Hour))), "", nil},
	"other changes of a node in maintenance":                                {node(carries, inMaintenance), alice, change(cordon), "", nil},
	"status from the kubelet of a node in maintenance":                      {node(carries, inMaintenance), kubeletOfNode, changeStatus(nodeReady), "", nil},
	"other changes of a node with an invalid value":                         {node(carries, map[string]string{v1alpha1.AnnotationMaintenance: "soon"}), alice, change(cordon), "", nil},
	"neither a duration nor a time":                                         {node(carries, nil), maintainer, change(announceMaintenance("soon")), maintainedPolicy + "MaintenanceValue", append([]string{"neither a duration nor a time"}, valueHints...)},
	"a duration in days":                                                    {node(carries, nil), maintainer, change(announceMaintenance("2d")), maintainedPolicy + "MaintenanceValue", append([]string{"neither a duration nor a time"}, valueHints...)},
	"a duration of more than a week":                                        {node(carries, nil), maintainer, change(announceMaintenance("168h1s")), maintainedPolicy + "MaintenanceValue", append([]string{"is more than a week"}, valueHints...)},
	"a duration of zero":                                                    {node(carries, nil), maintainer, change(announceMaintenance("0m")), maintainedPolicy + "MaintenanceValue", append([]string{"is no time at all"}, valueHints...)},
	"an end in the past":                                                    {node(carries, nil), maintainer, change(announceMaintenance(timeIn(-time.Minute))), maintainedPolicy + "MaintenanceValue", append([]string{"has passed"}, valueHints...)},
	"an end more than a week away":                                          {node(carries, nil), maintainer, change(announceMaintenance(timeIn(169 * time.Hour))), maintainedPolicy + "MaintenanceValue", append([]string{"is more than a week away"}, valueHints...)},
	"an end a week away":                                                    {node(carries, nil), maintainer, change(announceMaintenance(timeIn(168*time.Hour - time.Second))), "", nil},
	"without managedFields, the manager checks the end time":                {node(carries, nil), maintainer, change(`{"metadata":{"managedFields":[{}],"annotations":{"guard.holdfast.dev/maintenance":"2099-01-01T00:00:00Z"}}}`), "", nil},
	"an invalid date":                                                       {node(carries, nil), maintainer, change(announceMaintenance("2027-02-30T00:00:00Z")), maintainedPolicy + "MaintenanceValue", valueHints},
	"an end in the past on a new node":                                      {node(nil, nil), maintainer, createOther(node(nil, inMaintenance)), maintainedPolicy + "MaintenanceValue", []string{"has passed"}},
}

func TestMaintenance(t *testing.T) { runCluster(t, maintenanceAttempts) }

func TestMaintainVerbForOneNode(t *testing.T) {
	ctx := withPolicies(t)
	for name, refusedBy := range map[string]string{"theirs": "", "others": maintainedPolicy + "MaintenanceKey"} {
		o := node(carries, nil)(name)
		must(t, holdfast.client(t).Create(ctx, o))
		checkRefusal(t, change(announceMaintenance("30m"))(ctx, maintainerOfOne.client(t), o), refusedBy, nil)
	}
}
