# The development shell: what `go run ./tools/check --all`, Bazel and a release need. mkShell adds the C compiler that the race
# detector needs. The parity suite skips its Python clients here, because it tests the versions in Debian's packages.
{
  lib,
  pkgs,
  platform,
  table,
  go,
}:
let
  # Bazelisk runs the version in .bazelversion. The tools look for a command named bazel.
  bazel = pkgs.writeShellScriptBin "bazel" ''exec ${pkgs.bazelisk}/bin/bazelisk "$@"'';
in
pkgs.mkShell {
  packages = [
    go.goSdk
    bazel
    pkgs.bazel-buildtools # buildifier
    pkgs.bazelisk
    pkgs.cosign
    pkgs.curl
    pkgs.docker-client
    pkgs.gh
    pkgs.git
    pkgs.gopls
    pkgs.groff
    pkgs.haproxy
    pkgs.nginx
    pkgs.openssh
    pkgs.openssl
    pkgs.prometheus.cli # promtool
    pkgs.shellcheck
  ]
  ++ lib.optionals (lib.hasPrefix "linux/" platform) [ pkgs.chromium pkgs.qemu-user pkgs.util-linux ]
  ++ lib.optionals (platform == "linux/amd64") [ pkgs.wineWow64Packages.stable ];
  env.GOTOOLCHAIN = table.go;
  # stdenv sets it to 1980, which `release build --commit` would take for the time of the commit.
  shellHook = "unset SOURCE_DATE_EPOCH";
}
