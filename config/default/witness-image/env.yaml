apiVersion: apps/v1
kind: Deployment
metadata: {name: holdfast-manager, namespace: holdfast-system}
spec:
  template:
    spec:
      containers:
      - name: manager
        # The second variable keeps a plain value, so that patches can replace it.
        env:
        - name: WITNESS_IMAGE
          valueFrom:
            fieldRef:
              fieldPath: metadata.annotations['witness.holdfast.dev/image']
        - name: RELATED_IMAGE_WITNESS
          value: $(WITNESS_IMAGE)
