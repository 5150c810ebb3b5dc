processor:
  ignoreTypes: ["List$"]
  ignoreFields: ["TypeMeta$"]
  maxDepth: 20
render:
  kubernetesVersion: "1.36"
