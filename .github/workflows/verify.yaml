name: verify
on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
permissions:
  contents: read
jobs:
  verify:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        command:
        - make test SHORT=
        - sudo --preserve-env env "PATH=$PATH" make test-cluster
        - make verify vulnerabilities
    steps:
    - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
      with:
        fetch-depth: 0 # the tests build the released commits
        persist-credentials: false
    - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
      with:
        go-version: '1.26'
        cache-dependency-path: '**/go.sum'
    - name: Remove the runner's MySQL, which conflicts with the tests' MariaDB
      run: sudo apt-get purge --yes '?installed ?name(^mysql-server)' '?installed ?name(^mysql-client)'
    - run: ${{ matrix.command }}
