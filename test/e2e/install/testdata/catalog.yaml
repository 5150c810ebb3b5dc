apiVersion: olm.operatorframework.io/v1
kind: ClusterCatalog
metadata:
  name: lab
  labels: {olm.operatorframework.io/metadata.name: lab}   # in place of catalogd's webhook
spec:
  source: {type: Image, image: {ref: "127.0.0.1:5000/holdfast/catalog:latest"}}
