images:
- kind: Deployment
  path: spec/template/metadata/annotations/witness.holdfast.dev\/image
