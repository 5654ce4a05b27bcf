# Functions for the other scripts. They find the network's directory in $dir.
set -euo pipefail

# record FILE writes this shell's PID on the machine, and the PID namespace that distinguishes it from a later process with that PID.
# /proc must still be the machine's.
record() {
	local pid
	read -r pid _ </proc/self/stat
	echo "$pid $(readlink "/proc/$pid/ns/pid")" >"$1.new"
	mv "$1.new" "$1"
}

# create_cgroup PATH creates a cgroup. A new cpuset accepts no process until it has CPUs and memory nodes.
create_cgroup() {
	mkdir "$1"
	for file in cpuset.cpus cpuset.mems; do
		[ ! -e "$1/$file" ] || cat "$1/../$file" >"$1/$file"
	done
}

# remove_cgroup PATH removes a cgroup and its descendants. The kernel may need a moment to release them after their processes exit.
remove_cgroup() {
	for _ in $(seq 100); do
		[ -d "$1" ] || return 0
		find "$1" -depth -type d -delete 2>/dev/null || sleep 0.1
	done
	echo "cannot remove the cgroup $1" >&2
	return 1
}
