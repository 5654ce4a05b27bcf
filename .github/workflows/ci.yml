# Checks every pull request and every commit on main. The release workflow runs it too.
name: ci
on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        part: [lint, workflows, chart, unit, e2e, interop, race, robustness, simulation, fuzz]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
        with: {cache: "true"}
      - if: ${{ !contains(fromJSON('["lint", "workflows", "chart", "simulation", "fuzz"]'), matrix.part) }}
        run: .github/scripts/as-root.sh .github/scripts/install-tools.sh
      - run: .github/scripts/as-root.sh .github/scripts/check.sh ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: check-${{ matrix.part }}
          path: |
            reports
            **/testdata/fuzz
          overwrite: true

  macos:
    runs-on: macos-15
    timeout-minutes: 90
    # This job has never run, so it must not block a release. Remove this line once it has passed.
    continue-on-error: true
    env: {CGO_ENABLED: "0"}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
        with: {cache: "true"}
      - run: go vet work
      - run: GOWORK=off go -C e2e/interop vet ./...
      - run: .github/scripts/report.sh check go run ./tools/check
      - if: ${{ !cancelled() }}
        run: .github/scripts/report.sh lab go run ./tools/check lab
      - if: ${{ !cancelled() }}
        run: .github/scripts/report.sh bazel bazelisk build //...
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: {name: macos, path: reports, overwrite: true}

  lab:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
        with: {cache: "true"}
      - run: .github/scripts/as-root.sh .github/scripts/install-tools.sh
      # `go run` would turn every exit code of the lab into 1.
      - run: go build -o bin/ ./robustness/cmd/quoin-lab
      - run: .github/scripts/as-root.sh bin/quoin-lab run --profile ci --out reports/lab
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: {name: lab, path: reports, overwrite: true}

  bazel:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {persist-credentials: false}
      - name: Allow the user namespaces that Bazel's sandbox needs
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .github/scripts/report.sh bazel bazelisk test //...
      - run: bazelisk build --nobuild --platforms=@rules_go//go/toolchain:darwin_arm64 //...

  flake:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: cachix/install-nix-action@630ae543ea3a38a9a4166f03376c02c50f408342 # v31.11.0
      - run: .github/scripts/report.sh flake nix flake check --print-build-logs
      - name: The release tool runs in the development shell
        run: nix develop .#ci --command go run ./tools/release command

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
      - run: .github/scripts/report.sh identical go run ./tools/release identical --server-only --bazel bazelisk
