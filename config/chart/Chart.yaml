apiVersion: v2
name: holdfast
description: Moves stateful applications off failed hosts, only when the host is proven unable to write.
type: application
# hack/chart replaces both in the packaged chart: by the version of the release, and by the tag of its images.
version: 0.0.0
appVersion: dev
kubeVersion: ">=1.30.0-0"
home: https://github.com/holdfast-dev/holdfast
sources: [https://github.com/holdfast-dev/holdfast]
keywords: [fencing, failover, high availability, stateful, database, storage, STONITH]
maintainers:
- name: The Holdfast Authors
  email: maintainers@holdfast.dev
