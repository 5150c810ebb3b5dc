// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package hosts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/iscsi"
)

// iscsiVolume takes the name and the target.
const iscsiVolume = `
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[1]s}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 256Mi}
  claimRef: {namespace: shop, name: data-%[1]s-0}
  iscsi: {targetPortal: "10.90.0.10:3260", iqn: "%[2]s", lun: 1, fsType: ext4}
`

// workload takes the name, the key of the guests and the directory of PostgreSQL's programs.
const workload = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: %[1]s, namespace: shop}
spec:
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      nodeSelector: {%[2]s: ""}
      tolerations: [{key: %[2]s, operator: Exists}]
      containers:
      - name: db
        image: ` + image + `
        imagePullPolicy: Never
        command: [%[3]s/postgres, -D, /data/db, -h, "*", -k, ""]
        ports: [{name: db, containerPort: 5432}]
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      storageClassName: ""
      resources: {requests: {storage: 256Mi}}
`

// guard takes the name and the value of onHostLoss.
const guard = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: %[1]s, namespace: shop}
spec:
  workloadRef: {kind: StatefulSet, name: %[1]s}
  health:
    startupSeconds: 600
    probes: [{name: db, postgresql: {port: db}, periodSeconds: 5, timeoutSeconds: 5}]
  onHostLoss: %[2]s
`

const (
	// writeInterval leaves a guest time for its kubelet, since each row costs a connection.
	writeInterval = time.Second
	// rowsThatShowService fill the time in which a failing server might still have answered.
	rowsThatShowService = 8
)

// database is a PostgreSQL on a disk of its own, with a client outside the hosts that inserts numbered rows.
type database struct {
	*cluster.App
	stage      *stage
	disk       string
	stopClient func()

	mu sync.Mutex
	// acknowledged has the pod that has acknowledged each row.
	acknowledged map[int]*corev1.Pod
	last         int
}

func (s *stage) newDatabase(name string) *database {
	name += "-" + strconv.Itoa(os.Getpid()) // a lab that is kept has the volumes of earlier runs
	return &database{App: s.StatefulSet(name), stage: s, disk: filepath.Join(s.Lab.StateDir(), "array", name), acknowledged: map[int]*corev1.Pod{}}
}

// startDatabase starts one on iSCSI.
func (s *stage) startDatabase(name string) *database {
	s.T.Helper()
	db := s.newDatabase(name)
	s.command("mke2fs", "-q", "-t", "ext4", "-b", "4096", "-E", "lazy_itable_init=0", "-d", s.makeFiles(), db.disk, "256M")
	server := iscsi.Server{Dir: filepath.Dir(db.disk)}
	tgtd, err := s.Lab.Spawn(s.Ctx, lab.Process{Name: "tgtd", NetNS: s.Lab.NetNS("array"), Args: server.Command()})
	s.Must(err)
	s.T.Cleanup(func() { s.Must(tgtd.Kill(s.Ctx)) })
	target, err := server.Export(s.Ctx, db.disk)
	s.Must(err)
	s.Must(s.Apply(s.Ctx, fmt.Appendf(nil, iscsiVolume, db.Name, target)))
	return db.start()
}

func (s *stage) startDatabaseOnRBD(name string) *database {
	s.T.Helper()
	db := s.newDatabase(name)
	db.Class = lab.RBDClass
	s.Must(s.Lab.CreateVolume(s.Ctx, lab.Volume{Name: db.Volume(), Claim: db.Claim(), Namespace: cluster.Namespace, Class: db.Class,
		SizeBytes: 256 << 20, Content: s.makeFiles()}))
	return db.start()
}

// start starts the server and its client.
func (db *database) start() *database {
	s := db.stage
	s.T.Helper()
	s.Must(s.Apply(s.Ctx, fmt.Appendf(nil, workload, db.Name, lab.GuestKey, programs)))
	writing, stop := context.WithCancel(s.Ctx)
	var client sync.WaitGroup
	client.Go(func() { db.write(writing) })
	db.stopClient = func() { stop(); client.Wait() }
	s.T.Cleanup(db.stopClient)
	return db
}

func (db *database) guard(onHostLoss string) {
	s := db.stage
	s.T.Helper()
	db.awaitRows()
	s.Must(s.Apply(s.Ctx, fmt.Appendf(nil, guard, db.Name, onHostLoss)))
	_, err := db.AwaitGuard(s.Ctx, "a protected database that answers", func(g *v1alpha1.GuardedStatefulApp) bool {
		return cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionProtected) && cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionApplicationHealthy)
	})
	s.Must(err)
}

// write sends each row once, to the pod that Kubernetes names.
func (db *database) write(ctx context.Context) {
	for row := 1; await.Pause(ctx, writeInterval) == nil; row++ {
		pod, err := db.CurrentPod(ctx)
		if err == nil && pod.Status.PodIP != "" && db.execute(ctx, pod, fmt.Sprintf("insert into orders values (%d)", row)) == nil {
			db.mu.Lock()
			db.acknowledged[row], db.last = pod, row
			db.mu.Unlock()
		}
	}
}

func (db *database) execute(ctx context.Context, pod *corev1.Pod, statement string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	client := postgres("psql", "-h", pod.Status.PodIP, "-U", "db", "postgres", "-c", statement)
	_, err := output(ctx, append([]string{"nsenter", "--net=" + db.stage.Lab.NetNS("client")}, client...)...)
	return err
}

// rest ends the writes, and lets the server make a checkpoint, as it would within five minutes.
func (db *database) rest() {
	db.stage.T.Helper()
	pod, _ := db.awaitRows()
	db.stopClient()
	db.stage.Must(db.execute(db.stage.Ctx, pod, "checkpoint"))
}

// awaitRows waits for further acknowledgements, and returns the pod that gave the last one, with its host.
func (db *database) awaitRows() (pod *corev1.Pod, host *lab.Host) {
	s := db.stage
	s.T.Helper()
	count := func() int {
		db.mu.Lock()
		defer db.mu.Unlock()
		pod = db.acknowledged[db.last]
		return len(db.acknowledged)
	}
	want := count() + rowsThatShowService
	s.Must(await.Every(s.Ctx, time.Second, db.Name+" to acknowledge rows", func() (bool, error) { return count() >= want, nil }))
	host, err := s.Lab.Host(pod.Spec.NodeName)
	s.Must(err)
	return pod, host
}

// awaitRowsBeside waits until the database acknowledges rows on another host.
func (db *database) awaitRowsBeside(lost *lab.Host) {
	db.stage.T.Helper()
	if _, host := db.awaitRows(); host.Name() == lost.Name() {
		db.stage.T.Fatalf("%s still acknowledges rows", lost.Name())
	}
}

// untilUnmounted is a script that waits until a guest has no database's disk mounted.
const untilUnmounted = "while grep -q -e kubernetes.io/iscsi -e ^/dev/rbd /proc/mounts; do sleep 1; done"

// stop shuts the server down in order, and waits until no guest has the disk mounted.
func (db *database) stop() {
	s := db.stage
	s.T.Helper()
	db.stopClient()
	s.Run("delete", "-n", cluster.Namespace, "--ignore-not-found", "gsa/"+db.Name, db.Workload())
	for _, h := range s.guests() {
		_, err := h.Guest().Run(s.Ctx, untilUnmounted+"; sync")
		s.Must(err)
	}
}
