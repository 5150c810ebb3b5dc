apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
# Lets the field images of an overlay reach the agents' image. The image is copied from the manager's variable to an
# annotation, and env.yaml, which is applied afterwards, makes the variable read the annotation.
# Kustomize cannot be pointed at one variable. It would rewrite all variables of all Deployments in the overlay, such as
# POSTGRES_USER=postgres beside an image with the name postgres.
configurations:
- fields.yaml
replacements:
- source:
    kind: Deployment
    name: holdfast-manager
    fieldPath: spec.template.spec.containers.[name=manager].env.[name=RELATED_IMAGE_WITNESS].value
  targets:
  - select: {kind: Deployment, name: holdfast-manager}
    fieldPaths: ["spec.template.metadata.annotations.[witness.holdfast.dev/image]"]
    options: {create: true}
