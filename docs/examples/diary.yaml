# The application of the tutorial. Once a second, it appends the time and the name of its node to a file on its volume.
# Its web page shows the latest entry of each node, so you can see that the data has moved with the pod.
apiVersion: v1
kind: Namespace
metadata: {name: tutorial}
---
apiVersion: v1
kind: Service
metadata: {name: diary, namespace: tutorial}
spec:
  selector: {app: diary}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: diary, namespace: tutorial}
spec:
  serviceName: diary
  selector: {matchLabels: {app: diary}}
  template:
    metadata: {labels: {app: diary}}
    spec:
      containers:
      - name: diary
        image: busybox:stable
        command:
        - sh
        - -ec
        - |
          trap exit TERM
          httpd -p 8080 -h /page
          while true; do
            echo "$(date +%T) $NODE" >> /data/diary
            sync /data/diary
            awk '{ last[$2] = $0 } END { for (node in last) print last[node] }' /data/diary | sort > /page/next
            mv /page/next /page/index.html
            sleep 1
          done
        env:
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {path: /, port: http}, periodSeconds: 2}
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: page, mountPath: /page}
      volumes:
      - {name: page, emptyDir: {}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 1Gi}}
