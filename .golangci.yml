# Three rules live here besides the usual checks: which standard and foreign packages a part may not import (depguard),
# who may look at a clock (forbidigo), and that no switch forgets a kind of proof (exhaustive).
# hack/verify/laws breaks each on purpose and expects to be caught. The rules for
# imports among our own packages, and for what the engine may reach, are in hack/verify/imports_test.go.
version: "2"
run:
  timeout: 20m
  # Another checkout may be linting too; waiting for it helps nobody.
  allow-parallel-runners: true
  build-tags: [extended, integration, lab, servers]
  modules-download-mode: readonly
linters:
  default: none
  enable:
  - depguard
  - errcheck
  - errorlint
  - exhaustive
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
    exhaustive:
      check: [switch, map]
      default-signifies-exhaustive: false
      # Only evidence.ProofKind is checked: switches on other types leave values out on purpose. The linter has no list of
      # types to check, so this matches every name that does not end in fKind.
      ignore-enum-types: ([^d]|[^n]d|[^i]nd|[^K]ind|[^f]Kind)$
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
        # Every part imports foreign, the engine too.
        pure:
          list-mode: lax
          files: ["${config-path}/engine/**", "${config-path}/internal/foreign/**", "!$test"]
          deny:
          - {pkg: context$, desc: "the engine has no context: act in controllers"}
          - {pkg: log$, desc: "the engine does not log: say it in a finding"}
          - {pkg: log/slog$, desc: "the engine does not log: say it in a finding"}
          - {pkg: net$, desc: "the engine reaches nothing: gather in controllers"}
          - {pkg: net/http$, desc: "the engine reaches nothing: gather in controllers"}
          - {pkg: os$, desc: "the engine reaches nothing: gather in controllers"}
        standard:
          list-mode: strict
          files: ["${config-path}/agent/wire/**", "${config-path}/internal/foreign/**", "!$test"]
          allow: [$gostd, github.com/holdfast-dev/holdfast]
        api:
          list-mode: strict
          files: ["${config-path}/api/**", "!$test"]
          allow: [$gostd, k8s.io/apimachinery, github.com/holdfast-dev/holdfast]
        fencing:
          list-mode: lax
          files: ["${config-path}/fencing/**", "!$test"]
          deny:
          - {pkg: k8s.io, desc: "drivers know hosts and devices, not Kubernetes"}
          - {pkg: sigs.k8s.io, desc: "drivers know hosts and devices, not Kubernetes"}
        agent:
          list-mode: lax
          files: ["${config-path}/agent/**", "!$test"]
          deny:
          - {pkg: sigs.k8s.io/controller-runtime, desc: "the agent is no controller"}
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
