# Runs the slow tests, and the checks whose result can change without a commit.
name: nightly
on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency: nightly-${{ github.ref }}

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        part: [lint, unit, e2e, interop, race, robustness, longevity, simulation, fuzz, vulnerabilities]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
      - if: ${{ !contains(fromJSON('["lint", "simulation", "fuzz", "vulnerabilities"]'), matrix.part) }}
        run: .github/scripts/as-root.sh .github/scripts/install-tools.sh
      - if: matrix.part == 'unit'
        uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
        with: {cosign-release: v3.1.4}
      - run: .github/scripts/as-root.sh .github/scripts/check.sh --nightly ${{ matrix.part }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: check-${{ matrix.part }}
          path: |
            reports
            **/testdata/fuzz
          overwrite: true

  # All other jobs use the Go version of releases.
  oldest-go:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {persist-credentials: false}
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with: {go-version-file: go.work, cache: false}
      - run: .github/scripts/report.sh oldest-go go run ./tools/check

  # The nodes of the test cluster need cgroup v1, which GitHub's runners lack; see release/README.md.
  kubernetes:
    if: vars.KUBERNETES_RUNNER != ''
    runs-on: ${{ vars.KUBERNETES_RUNNER }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
      - run: .github/scripts/as-root.sh apt-get update -qq
      - run: >-
          .github/scripts/as-root.sh apt-get install -y -qq --no-install-recommends
          busybox-static containerd containernetworking-plugins haproxy iproute2 nftables runc tini
      - run: .github/scripts/as-root.sh .github/scripts/check.sh --nightly kubernetes
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: {name: kubernetes, path: reports, overwrite: true}

  lab:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
      - run: .github/scripts/as-root.sh .github/scripts/install-tools.sh
      # `go run` would turn every exit code of the lab into 1.
      - run: go build -o bin/ ./robustness/cmd/quoin-lab
      - run: .github/scripts/as-root.sh bin/quoin-lab run --profile nightly --for 4h --discard-passed --out reports/lab
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: {name: lab, path: reports, overwrite: true}

  bazel-suites:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {persist-credentials: false}
      - run: .github/scripts/as-root.sh .github/scripts/install-tools.sh
      - name: Allow the user namespaces that Bazel's sandbox needs
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .github/scripts/as-root.sh .github/scripts/report.sh bazel-suites bazelisk test //e2e:e2e //robustness:lab
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: {name: bazel-suites, path: reports, overwrite: true}

  examples:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
      - uses: cachix/install-nix-action@630ae543ea3a38a9a4166f03376c02c50f408342 # v31.11.0
      - name: Allow the user namespaces that Bazel's sandbox needs
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .github/scripts/check.sh --nightly examples
        env: {QUOIN_BAZEL: bazelisk}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: {name: examples, path: reports, overwrite: true}

  identical:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
      - uses: cachix/install-nix-action@630ae543ea3a38a9a4166f03376c02c50f408342 # v31.11.0
      - name: Allow the user namespaces that Bazel's sandbox needs
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .github/scripts/report.sh identical go run ./tools/release identical --bazel bazelisk

  last-release:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      tag: ${{ steps.list.outputs.tag }} # empty until the first release
    steps:
      - id: list
        run: gh release list --exclude-drafts --limit 1 --json tagName --jq '.[] | "tag=" + .tagName' >>"$GITHUB_OUTPUT"
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

  rebuild:
    needs: last-release
    if: needs.last-release.outputs.tag != ''
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
        with: {cosign-release: v3.1.4}
      - run: gh release download "$TAG" --dir dist
        env:
          GH_TOKEN: ${{ github.token }}
          TAG: ${{ needs.last-release.outputs.tag }}
      - run: .github/scripts/report.sh rebuild go run ./tools/release verify --signed-by "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" dist
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: {name: rebuild, path: reports, overwrite: true}
