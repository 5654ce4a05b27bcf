version: 2
updates:
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    commit-message: {prefix: ci}
    groups:
      actions: {patterns: ["*"]}

  # All modules must use the same version of a dependency, so they are updated in one pull request. Before merging it, run
  # `go run ./tools/release modules fix --nix DIR` (see CONTRIBUTING.md).
  - package-ecosystem: gomod
    directories: [/, /src/*, /e2e/interop]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    commit-message: {prefix: all}
    groups:
      go: {patterns: ["*"]}
    ignore:
      - dependency-name: quoin.dev/* # `modules update-versions` sets these.
      - dependency-name: go.etcd.io/etcd/* # The interoperability tests target a specific etcd release.
