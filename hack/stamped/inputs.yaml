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
  - test/integration/stored
  - test/integration/crash
  - test/integration/envtest
  - test/integration/gate
  - test/integration/handover
  - test/integration/identities
  - test/integration/paths
  - test/integration/requests
  - test/integration/restore
  - test/integration/runbooks
  - test/integration/upgrade
  reads: [config, test/lab/components]
- packages: [test/integration/stored, test/integration/crash]
  reads: [test/compat/testdata]
- packages: [test/integration/envtest]
  reads: [README.md, docs, cmd/kubectl-guard/medik8s/testdata]
- packages: [test/integration/paths]
  reads: [docs/limits.md]
- packages: [test/integration/runbooks]
  reads: [docs/runbooks]
- packages: [test/integration/handover, test/integration/identities, test/integration/requests]
  builds: [cmd/manager]
- packages: [test/integration/identities]
  builds: [cmd/witness]

# Tests with a lab
- packages: [test/e2e/demo, test/e2e/failover, test/lab, test/lab/agents]
  builds: [test/lab/cmd/..., test/lab/storage/cmd/...]
  reads: [test/lab/components]
- packages: [test/lab/agents]
  builds: [cmd/witness]
- packages: [test/e2e/demo, test/e2e/failover]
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
- packages: [test/packaging/bundle]
  reads: [bundle, config]
- packages: [test/packaging/chart]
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
