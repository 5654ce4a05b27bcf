# The packages, all made of the binaries that the canonical command of release/table.json compiles.
{
  self,
  lib,
  pkgs,
  platform,
  table,
  version,
  commit,
  go,
}:
let
  stamp = builtins.replaceStrings [ "{commit}" "{version}" ] [ commit version ];
  dash = builtins.replaceStrings [ "/" ] [ "-" ];
  exe = p: lib.optionalString (lib.hasPrefix "windows/" p) ".exe";
  target = p: {
    GOOS = lib.head (lib.splitString "/" p);
    GOARCH = lib.last (lib.splitString "/" p);
  };
  # The programs in the archive of a platform.
  programsFor = p: table.programs ++ lib.optionals (!lib.hasPrefix "windows/" p) table.unixArchivePrograms;

  # One run of the compiler, whose binaries are named after their packages and then after the programs.
  compile =
    p: ldflags: programs: dir:
    let
      called = builtins.filter (r: baseNameOf r.package != r.name) programs;
      args = table.flags ++ [ "-ldflags=${stamp (toString ldflags)}" "-o" ];
    in
    ''
      go build ${lib.escapeShellArgs args} "${dir}/" ${lib.escapeShellArgs (map (r: r.package) programs)}
    ''
    + lib.concatMapStringsSep "" (r: ''
      mv "${dir}/${baseNameOf r.package}${exe p}" "${dir}/${r.name}${exe p}"
    '') called;

  # PLATFORM/PROGRAM and, where there are images, PLATFORM/debug/PROGRAM: what `tools/release build --binaries` takes.
  compiled =
    p:
    go.derivation {
      pname = "quoin-binaries-${dash p}";
      env = target p;
      buildPhase =
        compile p table.ldflags (programsFor p) "$out/${dash p}"
        + lib.optionalString (lib.hasPrefix "linux/" p) (
          compile p table.debugLdflags (table.programs ++ table.debugPrograms) "$out/${dash p}/debug"
        );
    };
  # Only PLATFORM/quoin, for a quick comparison with the other builders.
  server =
    p:
    go.derivation {
      pname = "quoin-server-${dash p}";
      env = target p;
      buildPhase = compile p table.ldflags (builtins.filter (r: r.name == "quoin") table.programs) "$out/${dash p}";
    };
  # Only what `quoin-lab exec` needs, which compiles much faster.
  lab = go.derivation {
    pname = "quoin-lab-programs";
    env = target platform;
    buildPhase =
      compile platform table.ldflags (builtins.filter (r: builtins.elem r.name table.labPrograms) (programsFor platform))
        "$out/bin";
    meta = meta // { description = "quoin-lab with the programs that it starts"; mainProgram = "quoin-lab"; };
  };
  native = "${compiled platform}/${dash platform}";

  released =
    pname: commands:
    go.derivation {
      inherit pname;
      src = go.source "quoin-release-source" [ "CHANGELOG.md" "LICENSE" "README.md" "SECURITY.md" "docs" "release" "src" ];
      buildPhase = "export SOURCE_DATE_EPOCH=${toString self.lastModified}\n" + commands;
    };
  # The release tool on binaries that nix has compiled; of what it makes, `keep` becomes the output.
  packed =
    name: platforms: binaries: keep:
    released name ''
      go run ./tools/release build --platforms ${platforms} --commit ${commit} --binaries ${binaries} --out "$TMPDIR/dist"
      mv "$TMPDIR/dist"${keep} "$out"
    '';
  manpages = released "quoin-manpages" ''
    go run ./tools/release manpages --commit ${commit} --out "$out"
  '';

  meta.license = lib.licenses.asl20;
  package =
    pname: description: mainProgram: buildCommand:
    pkgs.stdenvNoCC.mkDerivation {
      inherit pname version buildCommand;
      meta = meta // { inherit description mainProgram; };
    };
  completions = name: ''
    for file in bash-completion/completions/${name} zsh/site-functions/_${name} fish/vendor_completions.d/${name}.fish; do
      shell=''${file%%[-/]*}
      mkdir -p "$out/share/''${file%/*}"
      "$out/bin/${name}" completion "$shell" > "$out/share/$file"
    done
  '';

  programs = lib.listToAttrs (
    map (
      p: lib.nameValuePair p.name (package p.name "Only the ${p.name} binary" p.name ''
        install -D -m 755 ${native}/${p.name} "$out/bin/${p.name}"
      '')
    ) (programsFor platform)
  );
in
programs
// lib.listToAttrs (map (p: lib.nameValuePair "binaries-${dash p}" (compiled p)) table.platforms)
// lib.listToAttrs (map (p: lib.nameValuePair "server-${dash p}" (server p)) table.platforms)
// rec {
  inherit lab;

  default = package "quoin-all" "Strongly consistent key-value store compatible with etcd v3" "quoin" ''
    mkdir -p "$out/bin"
    install -m 755 ${lib.concatMapStringsSep " " (p: "${native}/${p.name}") table.programs} "$out/bin"
    ${completions "quoin"}
    ${completions "quoinctl"}
    ${completions "quoinutl"}
    ${completions "quoin-proxy"}
    ${completions "quoin-backup"}
    cp -r ${manpages} "$out/share/man"
  '';

  # Links under etcd's names, apart, since they clash with the package of etcd.
  etcd-compat = package "quoin-etcd-compat" "Symlinks to quoin named etcd, etcdctl and etcdutl" "etcd" ''
    mkdir -p "$out/bin"
    ${lib.concatMapStringsSep "\n" (p: ''ln -s ${default}/bin/${p.name} "$out/bin/${p.etcdName}"'') (
      builtins.filter (p: p ? etcdName) table.programs
    )}
    ${completions "etcd"}
    ${completions "etcdctl"}
    ${completions "etcdutl"}
  '';

  binaries = pkgs.stdenvNoCC.mkDerivation {
    pname = "quoin-binaries";
    inherit version;
    buildCommand = ''
      mkdir "$out"
      cp -r ${lib.concatMapStringsSep " " (p: "${compiled p}/${dash p}") table.platforms} "$out"
    '';
  };

  release =
    if self ? rev then
      packed "quoin-release" "all" binaries ""
    else
      pkgs.stdenvNoCC.mkDerivation {
        pname = "quoin-release";
        inherit version;
        buildCommand = ''
          echo "the tree has uncommitted changes, so the release would not be reproducible; commit them" >&2
          exit 1
        '';
      };
}
// lib.optionalAttrs (lib.hasPrefix "linux/" platform) {
  # Files for docker load.
  image = packed "quoin-image" platform (compiled platform) "/quoin-${version}-${dash platform}.docker.tar";
  image-etcd = packed "quoin-image-etcd" platform (compiled platform) "/quoin-${version}-${dash platform}-etcd.docker.tar";
  image-lab = packed "quoin-image-lab" platform (compiled platform) "/quoin-${version}-${dash platform}-lab.docker.tar";
}
