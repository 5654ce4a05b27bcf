# Part of boot.sh: gives the node its own root directory. /etc, /var and /root persist across reboots.
root=$dir/$name/root
mkdir -p "$root"/{dev,etc,opt,proc,root,run,shared,sys,tmp,usr,var/lib,var/log,old} "$dir/$name"/{upper,work}
mount --bind "$root" "$root"
cd "$root"

# Without systemctl, kubeadm leaves it to the node to start the kubelet.
mount -t overlay overlay -o "lowerdir=/usr,upperdir=$dir/$name/upper,workdir=$dir/$name/work" usr
rm -f usr/bin/systemctl
for link in bin sbin lib lib64; do ln -sfn "usr/$link" "$link"; done
ln -sfn /run var/run
mount --bind "$dir/shared" shared
mount -t tmpfs -o mode=755 tmpfs run

if [ ! -e etc/machine-id ]; then
	for file in alternatives ld.so.cache os-release protocols services; do
		[ ! -e "/etc/$file" ] || cp -RH "/etc/$file" etc/
	done
	echo 'root:x:0:0::/root:/bin/bash' >etc/passwd
	echo 'root:x:0:' >etc/group
	printf '127.0.0.1 localhost\n%s %s\n' "$subnet.$number" "$name" >etc/hosts
	touch etc/resolv.conf
	tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
fi

mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty} dev/
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
mount -t tmpfs tmpfs dev/shm
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
ln -s null dev/kmsg

mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup
while read -r controllers _; do
	mkdir "sys/fs/cgroup/${controllers#name=}"
	mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "sys/fs/cgroup/${controllers#name=}"
done <"$dir/cgroups"

# Only the network settings belong to the node. The kubelet requires certain values for six others, so plain files stand in for those.
mount -t proc proc proc
mount --bind proc/sys/net proc/sys/net
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro "$root/proc/sys"
mkdir run/sysctl
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
	kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
	file=${setting%=*}
	echo "${setting#*=}" >"run/sysctl/${file##*/}"
	mount --bind "run/sysctl/${file##*/}" "proc/sys/$file"
done

pivot_root . old
cd /
hash -r
umount --lazy /old
mount --make-rshared /
touch /run/booted
