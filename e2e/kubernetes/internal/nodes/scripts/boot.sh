# Boots a node from within the outer namespaces. The environment has dir, name, number, count, subnet, gateway and pod_prefix.
. "$dir/scripts/common.sh"

if [ $$ != 1 ]; then
	while read -r _ cgroup; do
		remove_cgroup "$cgroup/$name"
		create_cgroup "$cgroup/$name"
		echo 0 >"$cgroup/$name/cgroup.procs"
	done <"$dir/cgroups"
	exec unshare --net --mount --pid --uts --ipc --cgroup --fork bash "$0"
fi

read -r outer _ <"$dir/init.pid"
hostname "$name"
ip link set lo up
# The MAC address is fixed, so that the ARP caches of the other nodes stay valid across a reboot.
ip link add eth0 address "02:00:00:00:00:$(printf %02x "$number")" type veth peer name "$name" netns "/proc/$outer/ns/net"
nsenter --net="/proc/$outer/ns/net" ip link set "$name" master bridge0 up
ip address add "$subnet.$number/24" dev eth0
ip link set eth0 up
ip route add default via "$gateway"
for other in $(seq "$count"); do
	[ "$other" = "$number" ] || ip route add "$pod_prefix.$other.0/24" via "$subnet.$other"
done
echo 1 >/proc/sys/net/ipv4/ip_forward

record "$dir/$name/init.pid"
. "$dir/scripts/root.sh"
exec tini -- bash /shared/init.sh
