name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
    - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
      with:
        persist-credentials: false
    - run: |
        grep -qxF "VERSION ?= ${GITHUB_REF_NAME#v}" Makefile ||
          { echo "The tag $GITHUB_REF_NAME differs from VERSION in the Makefile: correct the one or the other." >&2; exit 1; }
  verify:
    needs: tag
    uses: ./.github/workflows/verify.yaml
  qualify:
    needs: tag
    uses: ./.github/workflows/qualify.yaml
  publish:
    needs: [verify, qualify]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write # the release and the site
      packages: write # the images and the chart
      id-token: write # the identity for cosign
    steps:
    - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
      with:
        fetch-depth: 0 # the tests build the released commits
        persist-credentials: false
    - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
      with:
        go-version: '1.26'
        cache: false # nothing that a pull request has built goes into a release
    - run: sudo --preserve-env env "PATH=$PATH" make publish "REGISTRY=ghcr.io/$GITHUB_REPOSITORY"
      env:
        GH_TOKEN: ${{ github.token }}
