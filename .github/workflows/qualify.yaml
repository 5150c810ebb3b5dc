name: qualify
on:
  schedule:
  - cron: '17 2 * * 6'
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      entries: ${{ steps.list.outputs.entries }}
    steps:
    - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
      with:
        persist-credentials: false
    - id: list
      run: echo "entries=$(hack/qualify names | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"
  entry:
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        entry: ${{ fromJSON(needs.list.outputs.entries) }}
    steps:
    - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
      with:
        fetch-depth: 0 # the tests build the released commits
        persist-credentials: false
    - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
      with:
        go-version: '1.26'
        cache-dependency-path: '**/go.sum'
    - run: |
        "$CONDA/bin/conda" create -y -q -p "$RUNNER_TEMP/micromamba" --override-channels -c conda-forge micromamba
        sudo ln -s "$RUNNER_TEMP/micromamba/bin/micromamba" /usr/local/bin
    - name: Remove the runner's MySQL, which conflicts with the tests' MariaDB
      run: sudo apt-get purge --yes '?installed ?name(^mysql-server)' '?installed ?name(^mysql-client)'
    - run: sudo --preserve-env env "PATH=$PATH" make qualify
      env:
        SUITES: ${{ matrix.entry }}
        KIND_IMAGE: kindest/node:v1.37.0@sha256:a1ed56cfb0e7b93589bdf97c8cd566405a265939e3620fc4f5de89adff580ae5 # the default of the pinned kind
