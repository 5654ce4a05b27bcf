# Usage: supervise.sh DIR BRIDGE-ADDRESS keep|attached
# Holds the outer namespaces, and removes them, their cgroups and DIR when it exits. It exits on SIGTERM and, if attached, when its standard
# input is closed. The cleanup therefore runs even if the test is killed.
dir=$1 address=$2 lifetime=$3
. "$dir/scripts/common.sh"

cleanup() {
	set +e
	trap '' TERM INT HUP
	if [ -n "${outer:-}" ]; then
		# unshare exits only after every process in the PID namespace has.
		read -r init _ <"/proc/$outer/task/$outer/children"
		kill -KILL "${init:-$outer}"
		# A frozen process cannot exit, and runc freezes containers for a moment.
		while read -r _ cgroup; do
			find "$cgroup" -name freezer.state -exec sh -c 'echo THAWED | tee "$@" >/dev/null' thaw {} +
		done < <(grep freezer "$dir/cgroups")
		wait "$outer"
	fi
	while read -r _ cgroup; do remove_cgroup "$cgroup" || exit; done <"$dir/cgroups"
	rm -rf --one-file-system "$dir"
}
trap cleanup EXIT
trap exit TERM INT HUP

while IFS=: read -r _ controllers own; do
	[ -z "$controllers" ] || echo "$controllers /sys/fs/cgroup/${controllers#name=}${own%/}/quoin-kubernetes-$$"
done </proc/self/cgroup >"$dir/cgroups"
while read -r _ cgroup; do
	create_cgroup "$cgroup"
	# With the default weight, the whole cluster would get as much CPU as one thread of a compiler that runs at the same time.
	[ ! -e "$cgroup/cpu.shares" ] || echo 3072 >"$cgroup/cpu.shares"
done <"$dir/cgroups"
record "$dir/supervisor.pid"

# The bridge has no route to the outside.
dir=$dir address=$address unshare --net --mount --pid --uts --ipc --fork --kill-child bash -c '
	. "$dir/scripts/common.sh"
	ip link add bridge0 type bridge
	ip address add "$address/24" dev bridge0
	ip link set bridge0 up
	record "$dir/init.pid"
	exec tini -- sleep infinity' &
outer=$!

if [ "$lifetime" = keep ]; then wait "$outer"; else read -r; fi
