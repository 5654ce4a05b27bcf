"""The public rules of quoin; see docs/lab-ci.md."""

# The flags of the lab are the script's arguments, so that `args` and --test_arg can set them.
_SCRIPT = """\
#!/bin/sh
out=${{TEST_UNDECLARED_OUTPUTS_DIR:?}}
TMPDIR=$TEST_TMPDIR {lab}/quoin-lab exec --out "$out" "$@" -- {command}
status=$?
[ ! -f "$out/junit.xml" ] || cp "$out/junit.xml" "$XML_OUTPUT_FILE"
exit $status
"""

def _quote(word):
    return "'%s'" % word.replace("'", "'\\''")

def _fault_test_impl(ctx):
    def expand(text):
        return ctx.expand_location(text, ctx.attr.data)

    command = ["./" + ctx.executable.binary.short_path] + [expand(arg) for arg in ctx.attr.binary_args]
    script = ctx.actions.declare_file(ctx.label.name + ".sh")
    ctx.actions.write(
        script,
        _SCRIPT.format(lab = _quote(ctx.file._lab.short_path), command = " ".join([_quote(word) for word in command])),
        is_executable = True,
    )
    runfiles = ctx.runfiles([ctx.file._lab, ctx.executable.binary] + ctx.files.data)
    runfiles = runfiles.merge_all([target[DefaultInfo].default_runfiles for target in [ctx.attr.binary] + ctx.attr.data])
    return [
        DefaultInfo(executable = script, runfiles = runfiles),
        RunEnvironmentInfo({name: expand(value) for name, value in ctx.attr.env.items()}),
    ]

_fault_test = rule(
    implementation = _fault_test_impl,
    attrs = {
        "binary": attr.label(mandatory = True, executable = True, allow_files = True, cfg = "target"),
        "binary_args": attr.string_list(),
        "data": attr.label_list(allow_files = True),
        "env": attr.string_dict(),
        "_lab": attr.label(default = ":lab", allow_single_file = True, cfg = "exec"),
    },
    test = True,
)

def quoin_fault_test(*, name, binary, args = [], binary_args = [], data = [], env = {}, timeout = "eternal", **kwargs):
    """Runs a binary under `quoin-lab exec`. The test passes only if the lab's verdict is "passed".

    The lab's reports become the test's undeclared outputs, and its JUnit file becomes test.xml.

    Args:
        name: the name of the test.
        binary: the service or test to run.
        args: the flags of `quoin-lab exec`, such as `--for=3m`. --test_arg adds more.
        binary_args: the arguments of the binary.
        data: files that the run needs. `$(rootpath LABEL)` names one in args, binary_args and env.
        env: environment variables for the binary.
        timeout: Bazel's timeout class. The default, an hour, must cover all trials, of which a failing one lasts for --recovery.
        **kwargs: the attributes that all tests have.
    """
    _fault_test(name = name, binary = binary, args = args, binary_args = binary_args, data = data, env = env, timeout = timeout, **kwargs)
