# The controller of csi-addons. Its names, its label app.kubernetes.io/name and its single replica are those of its release.
apiVersion: apps/v1
kind: Deployment
metadata: {name: csi-addons-controller-manager, namespace: csi-addons-system}
spec:
  replicas: 0
  selector: {matchLabels: {app: csi-addons-controller-manager}}
  template:
    metadata: {labels: {app: csi-addons-controller-manager, app.kubernetes.io/name: csi-addons}}
    spec:
      serviceAccountName: csi-addons-controller-manager
      terminationGracePeriodSeconds: 10
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{.Controller.Name}}, {{.Standby.Name}}]}]}]
          preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{.Controller.Name}}]}]}}
      containers:
      - name: manager
        image: {{.Image}}
        imagePullPolicy: Never
        command: [/csi-addons-manager, --namespace=csi-addons-system, --leader-elect]
        volumeMounts: [{name: program, mountPath: /csi-addons-manager, readOnly: true}]
      volumes:
      - {name: program, hostPath: {path: "{{.Programs}}/csi-addons-manager", type: File}}
