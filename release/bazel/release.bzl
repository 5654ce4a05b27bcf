"""The programs and the whole release, made by the canonical build command of release/table.json.

rules_go compiles package by package with flags and file names of its own, so what it links is not what `go build` links.
It serves the tests; what is published comes from the rules below, which run that one command in an action without network.
The actions run only the Go SDK and tools/release/bazelaction: no shell, and no tool of the host.
"""

load("@quoin_release_table//:table.bzl", "MODULE_FILES", "TABLE", "VERSION")

_GO = "@rules_go//go:toolchain"

_SERVER = [p for p in TABLE["programs"] if p["name"] == "quoin"]

GoSourcesInfo = provider(
    doc = "The Go sources of this repository that a target is made of.",
    fields = {"files": "depset of files"},
)

def _go_sources_impl(target, ctx):
    if target.label.repo_name:
        return [GoSourcesInfo(files = depset())]  # of another module: the proxy has it
    direct, transitive = [], []
    for name in ["srcs", "embedsrcs"]:
        for source in getattr(ctx.rule.attr, name, []):
            direct += source.files.to_list()
    for name in ["deps", "embed"]:
        transitive += [d[GoSourcesInfo].files for d in getattr(ctx.rule.attr, name, []) if GoSourcesInfo in d]
    return [GoSourcesInfo(files = depset(direct, transitive = transitive))]

_go_sources = aspect(
    implementation = _go_sources_impl,
    attr_aspects = ["deps", "embed"],
    doc = "Collects sources along the edges that gazelle keeps. A package that only another platform imports is missed: `go build` then names it.",
)

StringInfo = provider(doc = "The value of a flag.", fields = {"value": "string"})

string_flag = rule(
    implementation = lambda ctx: StringInfo(value = ctx.build_setting_value),
    build_setting = config.string(flag = True),
    doc = "A flag of the command line.",
)

def _version(ctx):
    return ctx.attr._version[StringInfo].value or VERSION

def _go_action(ctx, *, output, programs, commands, environment, renames = {}, sources = [], src = None, inputs = [], **kwargs):
    """Runs go commands in a copy of the sources, with the SDK, the modules and the environment of the table.

    Args:
        ctx: the rule's context.
        output: the directory that the commands write.
        programs: targets with the aspect, whose sources are copied.
        commands: lists of arguments of the go command. See plan.go in tools/release/bazelaction for the placeholders.
        environment: variables besides those of the table.
        renames: files to rename after the commands.
        sources: more files of this repository to copy.
        src: a zip of the whole directory src.
        inputs: files that the commands read in place.
        **kwargs: passed to ctx.actions.run.
    """
    sdk = ctx.toolchains[_GO].sdk
    if "go" + sdk.version != TABLE["go"]:
        fail("the Go toolchain is %s, but release/table.json pins %s" % (sdk.version, TABLE["go"]))
    copied = depset(ctx.files._modules + sources, transitive = [p[GoSourcesInfo].files for p in programs])
    plan = ctx.actions.declare_file(ctx.label.name + ".plan.json")
    ctx.actions.write(plan, json.encode({
        "commands": commands,
        "commit": ctx.attr._commit[StringInfo].value,
        "environment": TABLE["environment"] | {"GOTOOLCHAIN": TABLE["go"]} | environment,
        "epoch": ctx.attr._epoch[StringInfo].value,
        "goroot": sdk.root_file.dirname,
        "proxy": ctx.files._proxy[0].path.partition("/proxy/")[0] + "/proxy",
        "renames": renames,
        "sources": [f.path for f in copied.to_list()],
        "src": src.path if src else "",
        "status": ctx.info_file.path,
    }))
    ctx.actions.run(
        executable = ctx.file._action,
        arguments = ["go", plan.path],
        inputs = depset(
            [plan, ctx.info_file, sdk.root_file, sdk.go] + inputs + ([src] if src else []),
            transitive = [copied, ctx.attr._proxy.files, sdk.srcs, sdk.tools, sdk.headers],
        ),
        outputs = [output],
        execution_requirements = {"block-network": "1"},
        **kwargs
    )

def _is_linux(platform):
    return platform.startswith("linux/")

def _file_name(platform, program):
    return program + (".exe" if platform.startswith("windows/") else "")

def _programs(platform):
    """Returns the programs in the archive of a platform."""
    return TABLE["programs"] + ([] if platform.startswith("windows/") else TABLE["unixArchivePrograms"])

def _binaries_impl(ctx):
    platform = ctx.attr.platform
    goos, _, goarch = platform.partition("/")
    output = ctx.actions.declare_directory(ctx.label.name)
    to = "{top}/%s/%s-%s/" % (output.path, goos, goarch)
    builds = [(_SERVER if ctx.attr.server_only else _programs(platform), TABLE["ldflags"], to)]
    if _is_linux(platform) and not ctx.attr.server_only:  # for the debug image
        builds.append((TABLE["programs"] + TABLE["debugPrograms"], TABLE["debugLdflags"], to + "debug/"))
    commands, renames = [], {}
    for programs, ldflags, directory in builds:
        # The canonical command, as in spec.Args of tools/release.
        stamped = " ".join(ldflags).replace("{version}", _version(ctx))
        commands.append(["build"] + TABLE["flags"] + ["-ldflags=" + stamped, "-o", directory] + [p["package"] for p in programs])
        for p in programs:
            built = p["package"].rpartition("/")[2]
            if built != p["name"]:
                renames[directory + _file_name(platform, built)] = directory + _file_name(platform, p["name"])
    _go_action(
        ctx,
        output = output,
        programs = ctx.attr.programs,
        commands = commands,
        renames = renames,
        environment = {"GOARCH": goarch, "GOOS": goos},
        mnemonic = "GoRelease",
        progress_message = "Compiling the release for " + platform,
    )
    return [DefaultInfo(files = depset([output]))]

_ACTION = {"_action": attr.label(default = "@quoin_action//:bazelaction", allow_single_file = True)}

_TOOLS = _ACTION | {
    "_commit": attr.label(default = "//release:commit"),
    "_epoch": attr.label(default = "//release:epoch"),
    "_modules": attr.label(default = "//release:modules"),
    "_proxy": attr.label(default = "@quoin_go_modules//:proxy"),
    "_version": attr.label(default = "//release:version"),
}

_binaries = rule(
    implementation = _binaries_impl,
    attrs = _TOOLS | {
        "platform": attr.string(mandatory = True, doc = "GOOS/GOARCH"),
        "programs": attr.label_list(
            mandatory = True,
            aspects = [_go_sources],
            doc = "The go_binary of every program, for its sources. It is not built.",
        ),
        "server_only": attr.bool(doc = "Compile only the server, for a quick comparison with the other builders."),
    },
    toolchains = [_GO],
    doc = "A directory with all programs of one platform, as PLATFORM/PROGRAM: one action, which compiles the standard library once.",
)

def _binary_impl(ctx):
    directory = ctx.file.binaries
    output = ctx.actions.declare_file("%s/%s" % (ctx.label.name, ctx.attr.file.rpartition("/")[2]))
    ctx.actions.run(
        executable = ctx.file._action,
        inputs = [directory],
        outputs = [output],
        arguments = ["copy", output.path, directory.path + "/" + ctx.attr.file],
        mnemonic = "GoReleaseBinary",
        progress_message = "Taking " + ctx.attr.file,
    )
    return [DefaultInfo(files = depset([output]), executable = output)]

_binary = rule(
    implementation = _binary_impl,
    attrs = _ACTION | {
        "binaries": attr.label(mandatory = True, allow_single_file = True),
        "file": attr.string(mandatory = True, doc = "PLATFORM/PROGRAM"),
    },
    executable = True,
    doc = "One program.",
)

def _merged_impl(ctx):
    output = ctx.actions.declare_directory(ctx.label.name)
    ctx.actions.run(
        executable = ctx.file._action,
        inputs = ctx.files.srcs,
        outputs = [output],
        arguments = ["copy", output.path] + [d.path for d in ctx.files.srcs],
        mnemonic = "GoReleaseBinaries",
        progress_message = "Collecting the programs of all platforms",
    )
    return [DefaultInfo(files = depset([output]))]

_merged = rule(
    implementation = _merged_impl,
    attrs = _ACTION | {"srcs": attr.label_list(mandatory = True)},
    doc = "The directories of several platforms in one.",
)

def _dist_impl(ctx):
    output = ctx.actions.declare_directory(ctx.label.name)
    _go_action(
        ctx,
        output = output,
        programs = [ctx.attr.tool],
        commands = [[
            "run",
            "./" + ctx.attr.tool.label.package,
            "build",
            "--binaries={top}/" + ctx.file.binaries.path,
            "--out={top}/" + output.path,
            "--platforms=" + ",".join(ctx.attr.platforms),
            "--commit={commit}",
            "--version=" + _version(ctx),
        ]],
        environment = {"SOURCE_DATE_EPOCH": "{epoch}"},
        sources = ctx.files.files,
        src = ctx.file._module_sources,
        inputs = [ctx.file.binaries],
        mnemonic = "GoReleaseDist",
        progress_message = "Packing the release",
    )
    return [DefaultInfo(files = depset([output]))]

_dist = rule(
    implementation = _dist_impl,
    attrs = _TOOLS | {
        "binaries": attr.label(mandatory = True, allow_single_file = True),
        "files": attr.label_list(mandatory = True, allow_files = True, doc = "What is packed besides the programs."),
        "platforms": attr.string_list(mandatory = True),
        "tool": attr.label(
            mandatory = True,
            aspects = [_go_sources],
            doc = "The go_binary of tools/release, for its sources. `go run` builds it: rules_go may choose newer modules than go.work, and their compressors other bytes.",
        ),
        "_module_sources": attr.label(default = "@quoin_module_sources//:src.zip", allow_single_file = True),
    },
    toolchains = [_GO],
    doc = "A complete release, by `go run ./tools/release build --binaries`.",
)

def _label(package):
    return "//" + package.removeprefix("./")

def release(*, tool, files):
    """All targets of a release: commit, version, epoch; PROGRAM_OS_ARCH, server_OS_ARCH, binaries[_OS_ARCH], dist[_OS_ARCH].

    The flags commit and epoch override the workspace status. The other targets are manual, since each commit rebuilds them.

    Args:
        tool: the go_binary of tools/release.
        files: what it packs besides the programs.
    """
    for flag in ["commit", "epoch", "version"]:
        string_flag(name = flag, build_setting_default = "")
    native.filegroup(
        name = "modules",
        visibility = ["//tools/release:__subpackages__"],
        srcs = ["//%s:%s" % (name.rpartition("/")[0], name.rpartition("/")[2]) for name in MODULE_FILES],
    )
    for platform in TABLE["platforms"]:
        name = platform.replace("/", "_")
        _binaries(
            name = "binaries_" + name,
            platform = platform,
            programs = [_label(p["package"]) for p in _programs(platform) + (TABLE["debugPrograms"] if _is_linux(platform) else [])],
            tags = ["manual"],
        )
        _binaries(
            name = "server_" + name,
            platform = platform,
            programs = [_label(p["package"]) for p in _SERVER],
            server_only = True,
            tags = ["manual"],
        )
        for program in _programs(platform):
            _binary(
                name = "%s_%s" % (program["name"], name),
                binaries = ":binaries_" + name,
                file = platform.replace("/", "-") + "/" + _file_name(platform, program["name"]),
                tags = ["manual"],
            )
        _dist(
            name = "dist_" + name,
            binaries = ":binaries_" + name,
            files = files,
            platforms = [platform],
            tags = ["manual"],
            tool = tool,
        )
    _merged(
        name = "binaries",
        srcs = [":binaries_" + platform.replace("/", "_") for platform in TABLE["platforms"]],
        tags = ["manual"],
    )
    _dist(
        name = "dist",
        binaries = ":binaries",
        files = files,
        platforms = TABLE["platforms"],
        tags = ["manual"],
        tool = tool,
    )
