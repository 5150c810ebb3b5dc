# The packages that make test may skip, and the inputs of their tests. A package's own inputs need no entry: its sources,
# those of all that it imports, its testdata, go.mod and go.sum. The entries that name a package add up.
#
#   packages  as the Makefile passes them to hack/stamped
#   builds    programs that the tests build; their sources are inputs
#   reads     other files and directories; test/lab/components pins Kubernetes and the lab's other components

# Tests with an API server
- packages:
  - admission
  - controllers/certificate
  - controllers/witness
  - test/compat/stored
  - test/crash
  - test/envtest
  - test/envtest/gate
  - test/envtest/handover
  - test/envtest/identities
  - test/envtest/paths
  - test/envtest/requests
  - test/envtest/restore
  - test/envtest/runbooks
  - test/envtest/upgrade
  reads: [config, test/lab/components]
- packages: [test/compat/stored, test/crash]
  reads: [test/compat/testdata]
- packages: [test/envtest]
  reads: [README.md, docs, cmd/kubectl-guard/medik8s/testdata]
- packages: [test/envtest/paths]
  reads: [docs/limits.md]
- packages: [test/envtest/runbooks]
  reads: [docs/runbooks]
- packages: [test/envtest/handover, test/envtest/identities, test/envtest/requests]
  builds: [cmd/manager]
- packages: [test/envtest/identities]
  builds: [cmd/witness]

# Tests with a lab
- packages: [test/demo, test/e2e, test/lab, test/lab/agents]
  builds: [test/lab/cmd/..., test/lab/storage/cmd/...]
  reads: [test/lab/components]
- packages: [test/lab/agents]
  builds: [cmd/witness]
- packages: [test/demo, test/e2e]
  builds: [cmd/manager]
  reads: [config, hack/tools/kustomize, test/e2e/manifests]

# Parts of the lab
- packages:
  - test/lab/bmc
  - test/lab/cgroup
  - test/lab/fault
  - test/lab/hostinit
  - test/lab/netns
  - test/lab/redfish
  - test/lab/reset
  - test/lab/storage/...

# Tests with Debian's servers
- packages: [agent/probe]
  reads: [test/lab/components]
- packages: [fencing/agents, fencing/agents/runner]
  reads: [Dockerfile, docs/guides/fence-agents.md, cmd/kubectl-guard/medik8s/testdata]
- packages: [fencing/ipmi]

# Packaging
- packages: [test/bundle]
  reads: [bundle, config]
- packages: [test/chart]
  reads:
  - Dockerfile
  - LICENSE
  - bin/kustomize
  - config
  - controllers/guardedstatefulapp/testdata
  - hack/chart
  - hack/chart-objects
  - hack/pack
  - test/compat/testdata
