# Two laws live here besides the usual checks: who may import whom (depguard), and who may look at a clock
# (forbidigo). hack/verify/laws breaks each on purpose and expects to be caught.
version: "2"
run:
  timeout: 20m
  # Another checkout may be linting too; waiting for it helps nobody.
  allow-parallel-runners: true
  build-tags: [hypervisors, servers]
  modules-download-mode: readonly
linters:
  default: none
  enable:
  - depguard
  - errcheck
  - errorlint
  - forbidigo
  - goheader
  - gosec
  - govet
  - ineffassign
  - misspell
  - nolintlint
  - revive
  - staticcheck
  - unconvert
  - unused
  settings:
    goheader:
      template: |-
        Copyright The Holdfast Authors.
        SPDX-License-Identifier: Apache-2.0
    gosec:
      includes: [G101, G108, G114, G401, G402, G404, G501, G502, G503, G505]
    nolintlint:
      require-explanation: true
      require-specific: true
      allow-unused: true
    revive:
      rules:
      - {name: blank-imports}
      - {name: context-as-argument}
      - {name: dot-imports}
      - {name: error-naming}
      - {name: error-return}
      - {name: exported}
      - {name: increment-decrement}
      - {name: indent-error-flow}
      - {name: package-comments}
      - {name: range}
      - {name: receiver-naming}
      - {name: time-naming}
      - {name: unreachable-code}
    staticcheck:
      # Not the rules on how comments begin, and not those that trade one plain form for another.
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -QF*]
    depguard:
      rules:
        # evidence <- verdict <- plan <- report: each imports only what stands before it.
        evidence:
          list-mode: strict
          files: ["**/engine/evidence/**", "!$test"]
          allow: [$gostd, github.com/holdfast-dev/holdfast/engine/evidence]
          deny: &pure
          - {pkg: context$, desc: "the engine has no context: act in controllers"}
          - {pkg: log$, desc: "the engine does not log: say it in a finding"}
          - {pkg: log/slog$, desc: "the engine does not log: say it in a finding"}
          - {pkg: net$, desc: "the engine reaches nothing: gather in controllers"}
          - {pkg: net/http$, desc: "the engine reaches nothing: gather in controllers"}
          - {pkg: os$, desc: "the engine reaches nothing: gather in controllers"}
        verdict:
          list-mode: strict
          files: ["**/engine/verdict/**", "!$test"]
          allow:
          - $gostd
          - github.com/holdfast-dev/holdfast/engine/evidence
          - github.com/holdfast-dev/holdfast/engine/verdict
          deny: *pure
        plan:
          list-mode: strict
          files: ["**/engine/plan/**", "!$test"]
          allow:
          - $gostd
          - github.com/holdfast-dev/holdfast/engine/evidence
          - github.com/holdfast-dev/holdfast/engine/verdict
          - github.com/holdfast-dev/holdfast/engine/plan
          deny: *pure
        memory:
          list-mode: strict
          files: ["**/engine/memory/**", "!$test"]
          allow:
          - $gostd
          - github.com/holdfast-dev/holdfast/engine/evidence
          - github.com/holdfast-dev/holdfast/engine/verdict
          deny: *pure
        # journal keeps the status of a HostIncident, and so sees the API's types.
        journal:
          list-mode: strict
          files: ["**/engine/journal/**", "!$test"]
          allow:
          - $gostd
          - github.com/holdfast-dev/holdfast/engine/evidence
          - github.com/holdfast-dev/holdfast/engine/verdict
          - github.com/holdfast-dev/holdfast/engine/plan
          - github.com/holdfast-dev/holdfast/engine/memory
          - github.com/holdfast-dev/holdfast/engine/report
          - github.com/holdfast-dev/holdfast/api
          - github.com/holdfast-dev/holdfast/internal/foreign
          - k8s.io/apimachinery/pkg/apis/meta/v1$
          deny: *pure
        drill:
          list-mode: strict
          files: ["**/engine/drill/**", "!$test"]
          allow:
          - $gostd
          - github.com/holdfast-dev/holdfast/engine/evidence
          - github.com/holdfast-dev/holdfast/engine/plan
          deny: *pure
        # These decide about one app, and need nothing of a host's verdict.
        apps:
          list-mode: strict
          files: ["**/engine/apprepair/**", "**/engine/recycle/**", "!$test"]
          allow: [$gostd]
          deny: *pure
        # placement decides about pods, and so sees their type.
        placement:
          list-mode: strict
          files: ["**/engine/placement/**", "!$test"]
          allow: [$gostd, github.com/holdfast-dev/holdfast/api, k8s.io/api/core/v1$, k8s.io/apimachinery/pkg/apis/meta/v1$, k8s.io/apimachinery/pkg/types$]
          deny: *pure
        # report projects onto the API, and so sees its types.
        report:
          list-mode: strict
          files: ["**/engine/report/**", "!$test"]
          allow:
          - $gostd
          - github.com/holdfast-dev/holdfast/engine
          - github.com/holdfast-dev/holdfast/api
          - github.com/holdfast-dev/holdfast/internal/foreign
          - k8s.io/apimachinery/pkg/apis/meta/v1$
          deny: *pure
        # world is what surrounds a manager. It stores incidents as an API server does, and so sees the API's types.
        world:
          list-mode: strict
          files: ["**/engine/world/**", "!$test"]
          allow:
          - $gostd
          - github.com/holdfast-dev/holdfast/engine/evidence
          - github.com/holdfast-dev/holdfast/engine/verdict
          - github.com/holdfast-dev/holdfast/engine/plan
          - github.com/holdfast-dev/holdfast/engine/memory
          - github.com/holdfast-dev/holdfast/engine/journal
          - github.com/holdfast-dev/holdfast/engine/drill
          - github.com/holdfast-dev/holdfast/api
          - k8s.io/apimachinery/pkg/apis/meta/v1$
          - k8s.io/apimachinery/pkg/types$
          deny: *pure
        scenario:
          list-mode: strict
          files: ["**/engine/scenario/**", "!$test"]
          allow: [$gostd, github.com/holdfast-dev/holdfast/engine, github.com/holdfast-dev/holdfast/api]
          deny: *pure
        api:
          list-mode: strict
          files: ["${config-path}/api/**", "!$test"]
          allow: [$gostd, k8s.io/apimachinery, github.com/holdfast-dev/holdfast/api]
        fencing:
          list-mode: lax
          files: ["${config-path}/fencing/**", "!$test"]
          allow: [github.com/holdfast-dev/holdfast/fencing, github.com/holdfast-dev/holdfast/internal/foreign]
          deny:
          - {pkg: github.com/holdfast-dev/holdfast, desc: "fencing imports nothing of ours but itself and internal/foreign"}
          - {pkg: k8s.io, desc: "drivers know hosts and devices, not Kubernetes"}
          - {pkg: sigs.k8s.io, desc: "drivers know hosts and devices, not Kubernetes"}
        agent:
          list-mode: lax
          files: ["${config-path}/agent/**", "!$test"]
          allow: [github.com/holdfast-dev/holdfast/agent, github.com/holdfast-dev/holdfast/internal/foreign]
          deny:
          - {pkg: github.com/holdfast-dev/holdfast, desc: "the agent imports nothing of ours but itself and internal/foreign"}
          - {pkg: sigs.k8s.io/controller-runtime, desc: "the agent is no controller"}
        # Every part imports foreign, the engine too.
        foreign:
          list-mode: strict
          files: ["${config-path}/internal/foreign/**", "!$test"]
          allow: [$gostd]
          deny: *pure
        wire:
          list-mode: strict
          files: ["${config-path}/agent/wire/**", "!$test"]
          allow: [$gostd]
        admission:
          list-mode: lax
          files: ["${config-path}/admission/**", "!$test"]
          allow: [github.com/holdfast-dev/holdfast/admission, github.com/holdfast-dev/holdfast/api]
          deny:
          - {pkg: github.com/holdfast-dev/holdfast, desc: "admission imports the API and nothing else of ours"}
        controllers:
          list-mode: lax
          files: ["${config-path}/controllers/**", "${config-path}/internal/{cluster,host,manager}/**", "!${config-path}/internal/host/power/drivers/**", "!$test"]
          allow:
          - github.com/holdfast-dev/holdfast/admission
          - github.com/holdfast-dev/holdfast/api
          - github.com/holdfast-dev/holdfast/controllers
          - github.com/holdfast-dev/holdfast/engine
          - github.com/holdfast-dev/holdfast/fencing$
          - github.com/holdfast-dev/holdfast/internal
          - github.com/holdfast-dev/holdfast/agent/authority$
          - github.com/holdfast-dev/holdfast/agent/keyring$
          - github.com/holdfast-dev/holdfast/agent/probe$
          - github.com/holdfast-dev/holdfast/agent/wire$
          deny:
          - {pkg: github.com/holdfast-dev/holdfast, desc: "controllers import the API, the engine, the admission policies, the fencing contract, and of the agent what goes between it and the manager and how a question is tried and keys are turned over; drivers come from internal/host/power/drivers"}
        readers:
          list-mode: lax
          files: ["${config-path}/internal/host/hoststate/**", "${config-path}/controllers/observer/**", "!$test"]
          deny:
          - {pkg: github.com/holdfast-dev/holdfast/controllers/hostincident, desc: "gathering and mode Observe carry out no plan"}
        cmd:
          list-mode: lax
          files: ["${config-path}/cmd/**", "!$test"]
          deny:
          - {pkg: github.com/holdfast-dev/holdfast/fencing/fake, desc: "the fake world is for tests"}
          - {pkg: github.com/holdfast-dev/holdfast/fencing/conformance, desc: "the conformance suite is for tests"}
          - {pkg: github.com/holdfast-dev/holdfast/test, desc: "only tests import test"}
    forbidigo:
      analyze-types: true
      forbid:
      - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
        pkg: ^time$
        msg: time is a value in the evidence, or comes from an injected clock
      - pattern: ^(metav1|v1)\.Now$
        pkg: ^k8s\.io/apimachinery/pkg/apis/meta/v1$
        msg: time is a value in the evidence, or comes from an injected clock
  exclusions:
    generated: lax
    warn-unused: false
    presets: [std-error-handling]
    rules:
    # The clock law holds for what thinks and for what reconciles.
    - path-except: ^(engine|controllers|internal)/
      linters: [forbidigo]
    - path: _test\.go$
      linters: [forbidigo, gosec]
    - path: _test\.go$
      linters: [revive]
      text: "exported|package-comments|should have a package comment"
    - path: ^test/
      linters: [gosec]
    # "Name: what it means" is a good comment too.
    - text: should be of the form
      linters: [revive]
    # One comment can speak for neighbours: "True and False are what the Node says".
    - text: or a comment on this block
      linters: [revive]
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
