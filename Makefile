# Copyright The Holdfast Authors.
# SPDX-License-Identifier: Apache-2.0

VERSION ?= 0.11.0
# Where images are pushed, such as REGISTRY=registry.example.com/holdfast. They are named REGISTRY/manager:TAG and REGISTRY/witness:TAG.
REGISTRY ?=
TAG ?= dev
# Many environments have these two names for their own purposes, so only the targets that exist to push read them from there.
ifeq ($(filter deploy push bundle-push docker-build docker-push,$(MAKECMDGOALS)),)
REGISTRY =
TAG = dev
endif
PLATFORMS ?= linux/amd64,linux/arm64
# Without REGISTRY: the images of the manager and of the witness agent.
IMG ?= $(or $(REGISTRY),holdfast.dev)/manager:$(TAG)
WITNESS_IMG ?=
CONTAINER_TOOL ?= docker
# Flags for the manager of make run, such as RUNFLAGS=--verbose.
RUNFLAGS ?=
# Whether the managers of deploy, install-yaml and bundle have the container for fence agents.
FENCE_AGENTS ?= false
# Whether deploy and install-yaml include the namespace and the rights of the witness agents.
WITNESS_RIGHTS ?= true
# What a test run may take beyond what is written here, such as TESTFLAGS='-run TestDefaults -v'.
TESTFLAGS ?=
# make test plays a sample of the random cases. With SHORT= it plays all, as CI does.
SHORT ?= -short
# Further targets that make test-cluster makes with the CPU that its labs leave idle.
BESIDE_LABS ?=
# What the demo may be told, such as DEMOFLAGS=--keep or DEMOFLAGS='--site hardened'.
DEMOFLAGS ?=
# The image of the nodes for make demo-kind and make test-kind, such as KIND_IMAGE=kindest/node:v1.37.0.
KIND_IMAGE ?=
# What the bench may be told, such as BENCHFLAGS='--n 20 --seed 7'; make bench-failover BENCHFLAGS=--help lists it.
BENCHFLAGS ?=
# What the measurement of big clusters may be told, such as SCALEFLAGS='-hosts 100 -steps guard,rest'; make scale SCALEFLAGS=-help lists it.
SCALEFLAGS ?=
# Which faults to record, such as RECORDFLAGS='-faults drain,reset'; none named means all.
RECORDFLAGS ?=
# Which numbered cases and from which seed, such as E2EFLAGS='-cases 1,3/killed -seed 2'.
E2EFLAGS ?=
# Which entries of test/suites.txt make qualify runs, such as SUITES='compact failover-2'.
SUITES ?=
# Which mutants, by the names of their patches; none named means all.
MUTANTS ?=
# The program moto_server. make test-ec2 installs it here if it is missing.
MOTO ?= $(CURDIR)/out/moto/bin/moto_server
# A directory with the folders mysql, mongodb and valkey, each with a bin. make test-neighbours installs them here if they are missing.
DATABASES ?= $(CURDIR)/out/databases
# A directory with the programs of the oldest Kubernetes that Holdfast supports. make test-versions installs them here if they are missing.
OLDEST_KUBERNETES ?= $(CURDIR)/out/kubernetes-1.30/bin

# If only IMG is given, the other images are beside it: x/manager:v1 gives x/witness:v1, and x/y:v1 gives x/y:v1-witness.
beside_img = $(if $(findstring /manager:,$(IMG)),$(subst /manager:,/$(1):,$(IMG)),$(IMG)-$(1))
witness_img = $(or $(WITNESS_IMG),$(call beside_img,witness))
images = bin/images -platforms '$(PLATFORMS)'
# The linter vets all code, tests included.
gotestsum = bin/gotestsum --format standard-quiet --hide-summary skipped -- -vet=off
# Many tests wait for timers, so more packages run at once than there may be CPUs.
# The timeout is for the laws, which take half an hour with the CPU that labs leave idle.
untagged = $(gotestsum) -p 4 -timeout 75m
# The model takes longest, and comes first so that it does not run alone at the end.
all_packages = ./test/model/... ./...
# $(call tagged,TAG PATHSPECS,FLAGS) runs the tests that have a build tag. Go's cache does not know the programs that they start.
tagged = selection=$$(hack/tagged $(1)) && $(gotestsum) -count 1 $(2) $$selection $(TESTFLAGS)
# The manager polls, so the counts of this test hold only if no other test slows it down.
quiet_tests = test/integration/requests/fullnode_test.go test/integration/requests/history_test.go
# The packages in which goroutines share memory, and the stories that the real reconcilers play under the race detector.
concurrent = ./agent/... ./test/doubles/systembus ./cmd/manager ./cmd/witness ./internal/host/... ./internal/manager/... ./internal/cluster/dryrun \
	./fencing $(addprefix ./fencing/,agents/runner conformance ec2 fake internal/hypervisor names proxmox redfish) \
	$(addprefix ./controllers/,drill fencingprofile guardconfig guardedstatefulapp hostincident podgate)
raced_stories = TestStories/^(after-proof|drills|power-lost|witnesses)$$
# The Debian packages of the tests with the tags servers and lab. The fence agents are those of the manual's examples.
debian_servers = postgresql pgbouncer openipmi ipmitool python3-pyghmi mariadb-server-core mariadb-client-core redis-tools python3-sushy \
	fence_apc_snmp fence_aws fence_ipmilan fence_pve fence_redfish fence_virsh fence_vmware_rest
debian_lab = ipmitool iproute2
# Tests that shape the network and start kubelets run one at a time on a machine, whatever the checkout.
alone = flock /var/tmp/holdfast-lab-tests.lock
demo_packages = ./cmd/manager ./test/e2e/demo
# A suite that takes too long for make test-cluster.
extended = go test -tags lab,extended -count 1 -v
# $(call from_conda,DIR,PACKAGES) installs programs that Debian lacks.
from_conda = test -d "$(1)/bin" || micromamba create -y -q -p "$(1)" -c conda-forge $(2)

# su leaves out the directories that have nft and the other programs for root.
ifeq ($(findstring :/usr/sbin:,:$(PATH):),)
export PATH := $(PATH):/usr/sbin:/sbin
endif
without_go = help help-all check-cluster check-root install uninstall undeploy docker-build docker-push site
ifneq ($(filter-out $(without_go),$(MAKECMDGOALS)),)
go_dir := $(or $(shell PATH='$(PATH)' hack/find-go),$(error make $(MAKECMDGOALS) needs Go))
go_flags := $(shell '$(go_dir)/go' env GOFLAGS)
ifneq ($(go_dir)/go,$(shell command -v go))
export PATH := $(go_dir):$(PATH)
endif
endif
# Root works in the checkout of another user. Git would distrust it, and the owner could not replace root's files.
ifeq ($(shell [ "$$(id -u)" = 0 ] && [ ! -O . ] && echo yes),yes)
SHELL := hack/root-shell
go_flags += -buildvcs=false
export GIT_CONFIG_COUNT = 1
export GIT_CONFIG_KEY_0 = safe.directory
export GIT_CONFIG_VALUE_0 = $(CURDIR)
endif

# One setting for every build and test: packages are compiled once, also for another checkout, and binaries are static.
# hack/pinned builds the lab's components with the same flags.
export CGO_ENABLED = 0
export GOFLAGS := $(strip $(go_flags) -trimpath -gcflags=all=-dwarf=false)
# Compiler, linker and API servers collect garbage less often, until a process has 2 GiB.
roomy = demo-programs lint lint-packaging verify-darwin test-unit test-long test-laws test-envtest test-handover test-race mutate
$(roomy): export GOGC = 400
$(roomy): export GOMEMLIMIT = 2GiB

.DEFAULT_GOAL := help
.NOTPARALLEL:

##@ Use

# A description after ## is shown by make help, and one after ### only by make help-all.
describe = awk 'BEGIN {FS = ":.* $(1) "} /^\#\#@ / {group = "\n" substr($$0, 5) "\n"} \
	/^[a-z0-9-]+:.* $(1) / {printf "%s  %-18s %s\n", group, $$1, $$2; group = ""}' Makefile

.PHONY: help
help: ## List the targets that most people use.
	@$(call describe,##)

.PHONY: help-all
help-all: ## List all targets, with the long suites, the measurements and the parts of other targets.
	@$(call describe,###?)

.PHONY: build
build: ## Build bin/manager, bin/kubectl-guard and bin/lab.
	go build -trimpath -o bin/manager ./cmd/manager
	go build -trimpath -o bin/kubectl-guard ./cmd/kubectl-guard
	go build -trimpath -o bin/lab ./test/lab/cmd/lab

.PHONY: demo
demo: check-root deps demo-programs ## Watch a hold and a failover on a lab of three hosts (root; two minutes after the first build).
	@go run ./test/e2e/demo $(DEMOFLAGS)

.PHONY: demo-kind
demo-kind: ## Watch a hold and a failover on a kind cluster of its own (needs kubectl, and Docker or podman).
	@go run ./test/e2e/kind $(if $(KIND_IMAGE),--image '$(KIND_IMAGE)') $(DEMOFLAGS)

# Holdfast's own modules are downloaded while the components compile. Most of its libraries are among theirs.
.PHONY: demo-programs
demo-programs: ### Build what the demo runs.
	@go list -deps $(demo_packages) >/dev/null 2>&1 & go run ./hack/pinned/cmd/pinned -quiet; built=$$?; wait; exit $$built
	@echo "Compiling Holdfast and the demo." >&2
	@go list -export $(demo_packages) >/dev/null
	@go build -o bin/lab ./test/lab/cmd/lab

.PHONY: clean-caches
clean-caches: ## Remove bin, out, and your caches: Holdfast's, the linter's and all of Go's. With sudo, remove those of root.
	@hack/clean-caches

##@ Install

.PHONY: deploy
deploy: check-cluster $(if $(REGISTRY),push) install-yaml ## Install or upgrade Holdfast in kubectl's cluster: build and push the images to REGISTRY, apply, and wait until it works.
	@hack/deploy out/install.yaml

.PHONY: undeploy
undeploy: ## Remove Holdfast from kubectl's cluster in the safe order, with its resources and its namespaces.
	@hack/undeploy

.PHONY: check-cluster
check-cluster: ### Check that kubectl's cluster answers. deploy does this before it builds the images.
	@kubectl get --raw /version >/dev/null

.PHONY: install
install: ## Install only the CRDs.
	kubectl apply --server-side -k config/crd

.PHONY: uninstall
uninstall: ## Delete the CRDs, and so all of Holdfast's resources. If managers are deployed, use undeploy.
	kubectl delete --ignore-not-found -k config/crd

.PHONY: run
run: ## Run the manager on this machine, for kubectl's cluster.
	@hack/run $(RUNFLAGS)

# The folder of config for each WITNESS_RIGHTS and FENCE_AGENTS.
overlay_true_false := default
overlay_true_true := fence-agents
overlay_false_false := without-witness
overlay_false_true := fence-agents/without-witness

.PHONY: install-yaml
install-yaml: bin/kustomize $(if $(REGISTRY),bin/images) ## Write out/install.yaml for kubectl apply. With REGISTRY, it names the pushed images by digest.
	@mkdir -p out
	@bin/kustomize build config/$(or $(overlay_$(WITNESS_RIGHTS)_$(if $(filter true,$(FENCE_AGENTS)),true,false)),$(error WITNESS_RIGHTS has to be true or false)) -o out/default.yaml
ifneq ($(REGISTRY),)
	$(images) pin '$(REGISTRY)' '$(TAG)' <out/default.yaml >out/install.yaml
else
	sed 's#holdfast.dev/manager:dev#$(IMG)#; s#holdfast.dev/witness:dev#$(witness_img)#; s#holdfast.dev/fence-agents:dev#$(call beside_img,fence-agents)#' out/default.yaml >out/install.yaml
endif

##@ Package

bin/images: $(wildcard hack/images/*.go) hack/images/go.mod
	@go build -C hack/images -o ../../bin/images . && touch $@

.PHONY: push
push: bin/images ### Build the images of manager and witness agent for PLATFORMS, and push them to REGISTRY. It needs no Docker.
	$(images) push '$(REGISTRY)' '$(TAG)'

.PHONY: image
image: bin/images ### Build both images for this machine's CPU as out/manager.tar and out/witness.tar, to import them without a registry.
	@mkdir -p out
	bin/images archive manager $(IMG) out/manager.tar
	bin/images archive witness $(witness_img) out/witness.tar

.PHONY: docker-build
docker-build: ## Build the images IMG and WITNESS_IMG with Docker, or with CONTAINER_TOOL.
	$(CONTAINER_TOOL) build -t $(IMG) .
	$(CONTAINER_TOOL) build -t $(witness_img) --target witness .

.PHONY: docker-push
docker-push: ## Push the images of docker-build.
	$(CONTAINER_TOOL) push $(IMG)
	$(CONTAINER_TOOL) push $(witness_img)

.PHONY: bundle-push
bundle-push: bundle bin/images ### Push the images and the OLM bundle of VERSION to REGISTRY.
	$(images) push-bundle '$(REGISTRY)' v$(VERSION)

.PHONY: chart
chart: bin/kustomize ### Write the Helm chart to out.
	hack/chart $(VERSION) dev out

.PHONY: site
site: ### Write the manual to out/site, as a site with search that works offline (needs npm, and micromamba or Python).
	VERSION=$(VERSION) hack/site/build

.PHONY: release
release: bundle bin/cyclonedx-gomod bin/images ### Write all files of the release VERSION to out/release: manifests, chart, images, plugin, checksums.
	hack/release $(VERSION)

.PHONY: publish
publish: site bin/cyclonedx-gomod bin/images bin/cosign ### Push and sign the release VERSION, and publish its files and the site on GitHub. The workflow for a tag runs this.
	MAKE='$(MAKE)' PLATFORMS='$(PLATFORMS)' hack/publish $(VERSION) '$(REGISTRY)'

##@ Change

.PHONY: check-root
check-root: ### Check that this is Linux and that you are root. The targets that start a lab do this first.
	@[ "$$(uname)" = Linux ] || { echo "Linux is missing: a lab consists of its namespaces and cgroups." >&2; exit 1; }
	@[ "$$(id -u)" = 0 ] || { echo "Root is missing: a lab creates namespaces, mounts and cgroups. Run: sudo make $(MAKECMDGOALS)" >&2; exit 1; }

.PHONY: deps
deps: ### Check that Go can build the lab, and install the Debian packages that every lab needs.
	@hack/find-go test/lab/components/*/go.mod >/dev/null
	@hack/debian-packages

.PHONY: tools
tools: $(filter-out bin/cosign bin/go-licenses bin/govulncheck,$(patsubst hack/tools/%/go.mod,bin/%,$(wildcard hack/tools/*/go.mod))) ### Build the tools of make verify into bin (15 minutes the first time).

.PHONY: components
components: ### Build Kubernetes and what else the lab consists of.
	@go run ./hack/pinned/cmd/pinned >/dev/null

# Each tool has a module of its own, because their requirements conflict. bin gets a copy and no link, because Go trims
# its build cache. The copy appears by a rename, because the stages of make test-cluster may ask for it at the same time.
bin/%: hack/tools/%/go.mod
	@echo "go tool -modfile=$< $*: building $@" >&2
	@mkdir -p bin && built=$$(go tool -modfile=$< -n $*) && cp "$$built" $@.$$$$ && mv -f $@.$$$$ $@

# go tool takes no build flags. Without the tag, the image library of operator-sdk needs a C compiler. The version goes
# into the annotations of the bundle.
bin/operator-sdk: sdk = github.com/operator-framework/operator-sdk
bin/operator-sdk: hack/tools/operator-sdk/go.mod
	@echo "go build -modfile=$< tool: building $@" >&2
	@rm -f $@ && version=$$(go list -modfile=$< -m -f '{{.Version}}' $(sdk)) && go build -modfile=$< -tags containers_image_openpgp -o $@ \
		-ldflags "-s -w $(foreach name,Version GitVersion ImageVersion,-X $(sdk)/internal/version.$(name)=$$version)" tool

.PHONY: generate
generate: bin/controller-gen ## Generate the deepcopy functions of the API.
	bin/controller-gen object:headerFile=hack/boilerplate.go.txt paths=./api/...

.PHONY: manifests
manifests: bin/controller-gen bin/kustomize ## Generate the CRDs from the API, and then config/install.yaml and the objects of the chart.
	bin/controller-gen crd:generateEmbeddedObjectMeta=false paths=./api/... output:crd:artifacts:config=config/crd/bases
	hack/chart-objects config/chart
	cp config/chart/objects/default.yaml config/install.yaml

.PHONY: bundle
bundle: manifests bin/kustomize bin/operator-sdk $(if $(REGISTRY),bin/images) ## Generate the OLM bundle. With REGISTRY, push its images and name them by digest.
	PLATFORMS='$(PLATFORMS)' hack/bundle $(VERSION) $(FENCE_AGENTS) '$(REGISTRY)'

.PHONY: docs
docs: bin/crd-ref-docs ## Generate docs/reference from the code, the manifests and their comments.
	go run ./hack/reference docs/reference

##@ Check

.PHONY: test
test: ## Run all tests that need only Go: the stories, a sample of both laws, the real reconcilers. SHORT= runs the full laws.
	@MAKE=$(MAKE) hack/stages $(if $(SHORT),test-unit,test-long); result=$$?; \
		printf '\n%s\n%s\n' "Not run: make lint, the tests that need an API server, real servers or a lab, the packaging and the race detector." \
			"make test-cluster runs the last three, as root. make help-all lists the longer suites."; exit $$result

.PHONY: test-unit
test-unit: bin/gotestsum ### Run the tests of make test with a sample of their random cases.
	@$(untagged) -short $(TESTFLAGS) $(all_packages)

.PHONY: test-cluster
test-cluster: check-root deps ## Test on real API servers, databases and labs, validate the packaging, and run the race detector (root; 30 minutes).
	@hack/debian-packages $(debian_servers) $(debian_lab)
	@# The two lists run side by side, and the last yields the CPU. Tests that need much of it would miss their deadlines there.
	@MAKE=$(MAKE) hack/stages components -- test-lab test-handover test-servers test-envtest test-race -- test-bundle test-storage $(BESIDE_LABS)

.PHONY: qualify
qualify: check-root ## Run every suite that has not passed for VERSION, or those in SUITES, and record the results (root; over ten hours).
	@MAKE=$(MAKE) hack/qualify run $(VERSION) $(SUITES)

qualify-%:
	@hack/qualify entry $(VERSION) $*

.PHONY: test-long
test-long: bin/gotestsum ### Run the tests of make test with all their random cases.
	@$(untagged) $(TESTFLAGS) $(all_packages)

.PHONY: test-laws
test-laws: bin/gotestsum ### Run the part of test-long that takes longest: the two laws, with all their random cases.
	@$(untagged) $(TESTFLAGS) ./test/model/laws

.PHONY: test-seeds
test-seeds: ### Run the random tests of the model and the engine with three drawn seeds, or with those in SEEDS (30 minutes for each).
	@hack/seeds $(or $(SEEDS_RECORD),out/seeds.txt) $(SEEDS)

.PHONY: test-servers
test-servers: bin/gotestsum ### Test against real databases, fence agents, an IPMI simulator and promtool (installs Debian packages, as root).
	@hack/debian-packages $(debian_servers)
	@$(call tagged,servers,-p 3)

.PHONY: test-storage
test-storage: check-root deps bin/gotestsum ### Test the lab's storage array and CSI driver (root).
	@cd test/lab/storage && $(alone) ../../../$(gotestsum) -tags lab -count 1 -p 1 $(TESTFLAGS) ./...

.PHONY: test-envtest
test-envtest: bin/gotestsum ### Test what needs an API server: the CRDs, the policies, the wiring.
	@$(call tagged,integration ':!test/integration/handover' $(quiet_tests:%=':!%'),-p 3 -timeout 25m)

.PHONY: test-full-node
test-full-node: ### Count the manager's requests while 60 apps fail over, and lose hosts beside thousands of old incidents (a quiet machine; 15 minutes).
	@go test -vet=off -count 1 -v -timeout 30m $$(hack/tagged integration $(quiet_tests)) $(TESTFLAGS)

.PHONY: test-handover
test-handover: bin/gotestsum ### Test how one manager takes over from another.
	@$(call tagged,integration test/integration/handover)

.PHONY: test-bundle
test-bundle: bin/gotestsum bin/kustomize lint-packaging ### Validate the images, the OLM bundle, the Helm chart and the health checks with the libraries of OLM, Helm, Flux and Argo CD.
	@cd test/packaging/bundle && ../../../$(gotestsum) -tags json1,containers_image_openpgp,exclude_graphdriver_btrfs -count 1 $(TESTFLAGS) ./...
	@cd test/packaging/chart && ../../../$(gotestsum) -count 1 $(TESTFLAGS) ./...
	@cd hack/images && ../../$(gotestsum) $(TESTFLAGS) ./...

.PHONY: test-lab
test-lab: check-root deps bin/gotestsum ### Test the lab, and holds and failovers on it (root).
	@hack/debian-packages $(debian_lab)
	@$(call tagged,lab ':!test/lab/storage',-p 1 -timeout 40m -exec '$(alone)')

.PHONY: test-race
test-race: bin/gotestsum ### Run the concurrent packages and some stories under the race detector (needs gcc).
	@command -v "$$(go env CC)" >/dev/null || hack/debian-packages gcc libc6-dev
	@CGO_ENABLED=1 $(gotestsum) -race -short -p 2 $(TESTFLAGS) $(concurrent)
	@CGO_ENABLED=1 $(gotestsum) -race -run '$(raced_stories)' $(TESTFLAGS) ./test/model/scenario

.PHONY: test-install
test-install: check-root deps components ### Install, upgrade and remove Holdfast by the manual's commands, with kubectl, Helm, OLM v0 and v1, and restore etcd (root; 20 minutes).
	@hack/debian-packages curl
	@$(alone) $(extended) -timeout 2h ./test/e2e/install $(TESTFLAGS)

.PHONY: test-fence-agents
test-fence-agents: check-root deps components ### Build the image of the fence agents as a directory, start each listed agent in it, and switch a lab host off over SSH (root; 8 minutes the first time).
	@hack/debian-packages debootstrap
	@$(extended) -timeout 30m -skip TestLab $(TESTFLAGS) ./test/e2e/fenceagents
	@$(alone) $(extended) -run TestLab ./test/e2e/fenceagents

.PHONY: test-hypervisors
test-hypervisors: check-root deps components ### Move an application off a hung host, once through vcsim and once through a played Proxmox VE (root; 5 minutes).
	@$(alone) $(extended) -timeout 40m -run TestHypervisors $(TESTFLAGS) ./test/e2e/failover

.PHONY: test-mounts
test-mounts: check-root deps components ### Hang a host on which a volume has outlived its pod, and try migrated volumes, a played Longhorn, common shares and affinities (root; 30 minutes).
	@$(alone) $(extended) -timeout 1h -run TestMountedVolume $(TESTFLAGS) ./test/e2e/failover
	@$(alone) $(extended) -timeout 1h $(TESTFLAGS) ./test/e2e/volumes

.PHONY: test-networks
test-networks: check-root deps components ### Lose hosts on networks that answer in their place, also with keepalived and bird2, count the requests that a held pod loses, and try dual stack (root; 45 minutes).
	@hack/debian-packages keepalived bird2 iproute2
	@$(alone) $(extended) -timeout 1h -run 'TestNetworkAnswersForHost|TestRealRouters' $(TESTFLAGS) ./test/e2e/failover -args -agents
	@$(alone) $(extended) -timeout 1h -run 'TestHeldPodLosesNoRequest|TestPinLeavesNeighbourReady' $(TESTFLAGS) ./test/e2e/failover -args -timings default
	@$(alone) $(extended) -timeout 1h -run TestDualStack $(TESTFLAGS) ./test/e2e/failover -args -dual-stack -agents

.PHONY: test-hostpath
test-hostpath: check-root deps components ### Cut the power of a host with pods on hostPath volumes for 50 s, and for longer than their tolerations last (root; 11 minutes).
	@$(alone) $(extended) -timeout 1h $(TESTFLAGS) ./test/e2e/hostpath

.PHONY: test-status
test-status: check-root deps components ### Compare what incidents say with what a client has seen, also if the successor is late or the kubelet crashes (root; 25 minutes).
	@$(alone) $(extended) -timeout 1h -run 'TestDayAfter|TestLateSuccessor|TestCrashingKubelet|TestDowntimeCounter|TestMemberThatFailsFirst' $(TESTFLAGS) ./test/e2e/failover

.PHONY: test-successors
test-successors: check-root deps components ### Lose the host of a pod whose successor is refused or names that host, and one whose BMC was caught reading Off (root; 15 minutes).
	@$(alone) $(extended) -timeout 1h -run 'TestRefusedSuccessor|TestBootingNode|TestCaughtDevice' $(TESTFLAGS) ./test/e2e/failover

.PHONY: test-second-node
test-second-node: check-root deps components ### Hang a second host of four 20 s, a minute and five minutes after the first has lost its power (root; 10 minutes).
	@$(alone) $(extended) -timeout 1h $(TESTFLAGS) ./test/e2e/secondnode

.PHONY: test-rule
test-rule: check-root deps components ### Guard 30 workloads in ten namespaces with one rule, read the status and the alerts of a dead kubelet, fail a new workload over, and remove Holdfast (root; 12 minutes).
	@$(alone) $(extended) -timeout 1h $(TESTFLAGS) ./test/e2e/rule

.PHONY: test-ec2
test-ec2: check-root deps components ### Test the EC2 driver against moto, and move volumes with the real controller of the EBS CSI driver (root; needs micromamba, or MOTO=PATH of moto_server; 8 minutes).
	@test -x "$(MOTO)" || $(call from_conda,$(CURDIR)/out/moto,moto=5.1.22)
	@$(extended) -run TestConformance ./test/e2e/ec2 -args -moto "$(MOTO)"
	@$(alone) $(extended) -timeout 1h -run TestLedger $(TESTFLAGS) ./test/e2e/ec2 -args -moto "$(MOTO)"

.PHONY: test-kind
test-kind: check-root deps components ### Run make demo-kind twice and the tutorial once, under podman without an uplink (root; installs podman; 15 minutes). With KIND_IMAGE, it uses the machine's engine and network.
	@[ -n '$(KIND_IMAGE)' ] || hack/debian-packages podman netavark aardvark-dns runc debootstrap iproute2
	@$(alone) $(extended) -timeout 1h ./test/e2e/kind/confined $(TESTFLAGS) -args -image '$(KIND_IMAGE)'

.PHONY: test-neighbours
test-neighbours: check-root deps components ### Probe MySQL, MongoDB and Valkey, and break the hosts of Patroni and CloudNativePG with and without Holdfast (root; needs micromamba, or DATABASES=DIR; 20 minutes).
	@$(call from_conda,$(DATABASES)/mysql,mysql-server=8.4.2 mysql-client=8.4.2)
	@$(call from_conda,$(DATABASES)/mongodb,mongodb=8.3.7)
	@$(call from_conda,$(DATABASES)/valkey,valkey-server=9.1.0)
	@go test -tags servers,extended -count 1 -run 'TestReal(MySQL|MongoDB|Valkey)' $(TESTFLAGS) ./agent/probe -args -databases "$(abspath $(DATABASES))"
	@$(alone) $(extended) -timeout 1h $(TESTFLAGS) ./test/e2e/neighbours

.PHONY: test-advice
test-advice: check-root deps components ### Follow the manual's pages for Flux, Kyverno, Velero and Node Health Check with the real programs (root; 10 minutes after their builds).
	@$(alone) $(extended) -timeout 3h $(TESTFLAGS) ./test/e2e/advice

.PHONY: test-kubernetes
test-kubernetes: check-root deps components ### Run Kubernetes' own end-to-end tests of workloads and volumes in guarded namespaces (root; 35 minutes after their build).
	@$(alone) $(extended) -timeout 3h ./test/e2e/kubernetes $(TESTFLAGS)

.PHONY: test-refusals
test-refusals: check-root deps components ### Lose hosts while the API server refuses or delays writes (root; 10 minutes).
	@$(alone) $(extended) -timeout 1h ./test/e2e/refusals $(TESTFLAGS)

.PHONY: test-compact
test-compact: check-root deps components ### Lose the hosts of a cluster whose three nodes also run the control plane, as services and as kubeadm's static pods (root; installs HAProxy; 20 minutes).
	@$(alone) $(extended) -p 1 -timeout 1h -skip TestSpeed ./test/e2e/compact ./test/e2e/compact/kubeadm $(TESTFLAGS)

.PHONY: bench-compact
bench-compact: check-root deps components ### Measure failover on such a cluster, with and without its leaders (root; a quiet machine; 25 minutes).
	@$(alone) $(extended) -timeout 2h -run TestSpeed ./test/e2e/compact $(TESTFLAGS)

.PHONY: test-setup
test-setup: check-root deps components ### Follow kubectl guard setup on five kinds of cluster, and lose a host on each (root; installs HAProxy and Ceph; 10 minutes).
	@$(alone) $(extended) -timeout 1h -skip TestRelease ./test/e2e/setup $(TESTFLAGS)

.PHONY: test-release
test-release: check-root deps components release ### Install Holdfast from the files of make release alone, and lose a host (root; 3 minutes after the release).
	@$(alone) $(extended) -timeout 1h -run TestRelease ./test/e2e/setup $(TESTFLAGS)

.PHONY: test-cni
test-cni: check-root deps components ### Play a hold and a failover on the networks of kube-router and Cilium, with a policy that denies by default (root; installs clang; 15 minutes after their builds).
	@$(alone) $(extended) -timeout 1h -skip TestCilium ./test/e2e/cni $(TESTFLAGS) -site kube-router
	@$(alone) $(extended) -timeout 1h ./test/e2e/cni $(TESTFLAGS) -site cilium

.PHONY: test-versions
test-versions: check-root deps components ### Play a hold and a failover on Kubernetes 1.30, upgrade API servers from 1.35 to 1.36 and back, and mix witness agents of two releases (root; needs micromamba, or OLDEST_KUBERNETES=DIR; 10 minutes).
	@test -x "$(OLDEST_KUBERNETES)/kube-apiserver" || $(call from_conda,$(CURDIR)/out/kubernetes-1.30,kubernetes-server=1.30.3)
	@$(alone) $(extended) -timeout 1h $(TESTFLAGS) ./test/e2e/versions -args -oldest "$(abspath $(OLDEST_KUBERNETES))"
	@$(alone) $(extended) -run TestGossipWithLastRelease $(TESTFLAGS) ./test/lab/agents

.PHONY: test-machines
test-machines: check-root deps components ### Test the witness agent, and PostgreSQL on iSCSI, on virtual machines with a real kernel and systemd (root; x86; installs QEMU; 25 minutes).
	@hack/debian-packages debootstrap qemu-system-x86 tgt iproute2 e2fsprogs
	@$(alone) $(extended) -p 1 -timeout 2h -skip OnRBD ./test/e2e/machines/hosts ./test/e2e/machines/agent $(TESTFLAGS)

.PHONY: test-cloud
test-cloud: check-root deps components ### Terminate, replace and hide instances under the real cloud controller, Karpenter and Cluster API (root; 30 minutes).
	@$(alone) $(extended) -timeout 90m $(TESTFLAGS) ./test/e2e/cloud

.PHONY: test-real-storage
test-real-storage: check-root deps components ### Lose hosts on Ceph, also with their BMC and on virtual machines with RBD, and fence by detaching with drivers that fail or lie (root; x86; installs Ceph and QEMU; 30 minutes after the builds).
	@hack/debian-packages debootstrap iproute2
	@$(alone) $(extended) -timeout 1h -skip TestSpeed $(TESTFLAGS) ./test/e2e/storage
	@$(alone) $(extended) -timeout 1h -run OnRBD $(TESTFLAGS) ./test/e2e/machines/hosts

.PHONY: bench-dark
bench-dark: check-root deps components ### Measure how much later the proof comes for a host that dies with its BMC, by Ceph's blocklist (root; a quiet machine; installs Ceph; 10 minutes).
	@$(alone) $(extended) -timeout 1h -run TestSpeed ./test/e2e/storage -timings default $(TESTFLAGS)

.PHONY: e2e
e2e: check-root deps components ### Play every numbered case at length, with the timings of Kubernetes, and check the promised times (root; hours).
	@$(alone) $(extended) -timeout 12h -run TestCase ./test/e2e/failover -args -full -timed $(E2EFLAGS)

.PHONY: mutate
mutate: deps components ## Break every invariant, promise and law, one at a time, and show which test notices (an hour or more).
	@hack/debian-packages $(debian_lab)
	go run ./hack/mutate $(MUTANTS)

.PHONY: mutate-refresh
mutate-refresh: ### Merge the mutants that no longer apply onto the changed code.
	@go run ./hack/mutate -refresh $(MUTANTS)

.PHONY: bench-admission
bench-admission: ### Measure what a new pod costs an API server of 1.35 beside 500 apps, with these policies and those of 0.9.0 (2 minutes).
	@go run ./test/measure/newpod $(BENCHFLAGS)

.PHONY: bench-devices
bench-devices: check-root deps components ### Measure how fast each driver proves a host off (root; 2 minutes).
	@hack/debian-packages fence_ipmilan fence_redfish ipmitool
	@mkdir -p out && go build -trimpath -o out/devices ./test/measure/bench/devices
	@$(alone) out/devices

.PHONY: bench-failover
bench-failover: check-root deps components ### Measure failover after the loss of a host against what Kubernetes does by itself, also for a node with 60 apps, and what agents cost (root; 90 minutes).
	@go build -trimpath -o bin/lab ./test/lab/cmd/lab
	@mkdir -p out && go build -trimpath -o out/bench ./test/measure/bench
	@$(alone) out/bench $(BENCHFLAGS)
	@$(if $(BENCHFLAGS),,$(alone) out/bench full)

.PHONY: bench-storage
bench-storage: check-root deps components ### Measure failover on CephFS, after the loss of the attacher's leader, and with detaching as the proof (root; installs Ceph; 30 minutes).
	@go build -trimpath -o bin/lab ./test/lab/cmd/lab
	@mkdir -p out && go build -trimpath -o out/bench ./test/measure/bench
	@$(alone) out/bench storage $(BENCHFLAGS)

.PHONY: bench-peers
bench-peers: check-root deps components ### Compare Holdfast with medik8s' NHC and FAR: NHC=DIR FAR=DIR name a built checkout of each (root; an hour).
	@hack/debian-packages fence_ipmilan ipmitool
	@go build -trimpath -o bin/lab ./test/lab/cmd/lab
	@mkdir -p out && go build -trimpath -o out/bench ./test/measure/bench
	@$(alone) out/bench peers -nhc "$(NHC)" -far "$(FAR)" $(BENCHFLAGS)

.PHONY: chaos
chaos: check-root deps components ### Break hosts with N faults drawn from SEED, between everyday work, and check verdicts, recovery and data races (root; hours; goes on where rows are missing).
	@mkdir -p out && go build -trimpath -o out/chaos ./test/measure/chaos
	@$(alone) out/chaos -seed $(or $(SEED),1) -n $(or $(N),200) $(CHAOSFLAGS)

.PHONY: record-kubernetes
record-kubernetes: check-root deps components ### Record what Kubernetes does without Holdfast under each fault, which the model has to match (root; a quiet machine; 50 minutes).
	@mkdir -p out && go build -trimpath -o out/record ./test/measure/record
	@$(alone) out/record $(RECORDFLAGS)

.PHONY: scale
scale: check-root deps components ### Measure what the manager costs and how fast it acts with 100, 1,000 and 2,500 hosts (root; a quiet machine).
	@mkdir -p out && go build -trimpath -o out/scale ./test/measure/scale
	@$(alone) out/scale $(SCALEFLAGS)

.PHONY: simulate
simulate: ### Run 10, 100 and 1,000 agents in one process, over a network that loses packets and on a clock of their own (20 to 40 minutes).
	go test ./test/model/simulation -count 1 -v -timeout 0 -run TestClusterNoticesLostHosts -args -hosts 10,100,1000 -loss 0,0.01,0.05 -seeds 1,2,3 -rest 60s \
		-out $(CURDIR)/docs/results/simulation/rows.csv $(SIMULATEFLAGS)

.PHONY: lint
lint: bin/golangci-lint ## Run the linters and go vet on all code but the packaging's, whatever its build tags.
	@hack/lint . test/lab/storage

.PHONY: lint-packaging
lint-packaging: bin/golangci-lint ### Lint the modules that only test-bundle compiles. Their libraries are as large as all others.
	@hack/lint hack/images test/packaging/chart test/packaging/bundle

.PHONY: verify
verify: tools ## Regenerate everything and compare, lint, and break the laws on purpose.
	@MAKE=$(MAKE) hack/stages verify-mutants verify-generated verify-imports verify-docs verify-workflows verify-darwin lint lint-packaging verify-laws

.PHONY: verify-generated
verify-generated: ### Regenerate in a copy and compare with the checkout.
	hack/verify-generated

.PHONY: verify-imports
verify-imports: ### Check who imports whom, transitively.
	go test -count 1 -run Imports ./hack/verify

.PHONY: verify-mutants
verify-mutants: ### Check that every mutant still applies.
	@go run ./hack/mutate -check

.PHONY: verify-docs
verify-docs: ### Check the links of the manual, and the pages that code and manifests name.
	go test -count 1 -run Docs ./hack/verify

.PHONY: verify-workflows
verify-workflows: bin/actionlint ### Check the workflows for GitHub.
	bin/actionlint

.PHONY: vulnerabilities
vulnerabilities: bin/govulncheck ### Look for known vulnerabilities in the code that the programs reach. It asks vuln.go.dev.
	bin/govulncheck ./cmd/...

.PHONY: verify-words
verify-words: verify-docs ### Another name for verify-docs.

.PHONY: verify-darwin
verify-darwin: ### Check that everything without the build tag linux compiles for macOS, tests included (10 minutes the first time).
	GOOS=darwin go vet -tags servers,integration ./...

.PHONY: verify-laws
verify-laws: bin/golangci-lint ### Break the linter's rules for imports and clocks in a copy, and expect the linter to notice.
	go test -tags extended -count 1 ./hack/verify/laws
