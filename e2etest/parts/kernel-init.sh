#!/bin/busybox sh
# The first process of a virtual machine. It expects three file systems by 9P:
#
#   root     the host's root. The guest's changes to it stay in memory
#   modules  the kernel's modules
#   job      has the script "command", and gets its exit status in the file "status"
set -e
/bin/busybox --install -s /bin
while read -r module; do insmod "/modules/$module"; done </modules/order

share() {
	mkdir -p "$2"
	mount -t 9p -o "trans=virtio,version=9p2000.L,msize=512000,$3" "$1" "$2"
}
share root /host ro,cache=loose
mkdir /changes /new
mount -t tmpfs tmpfs /changes
mkdir /changes/upper /changes/work
mount -t overlay -o lowerdir=/host,upperdir=/changes/upper,workdir=/changes/work overlay /new
mount -t proc proc /new/proc
mount -t sysfs sysfs /new/sys
mount -t cgroup2 cgroup2 /new/sys/fs/cgroup
mount -t devtmpfs devtmpfs /new/dev
mount -t tmpfs tmpfs /new/run
share modules /new/usr/lib/modules ro,cache=loose
share job /new/run/job rw
ln -s /proc/self/fd /new/dev/fd
ln -s fd/0 /new/dev/stdin
cp /bin/busybox /new/run/

# As systemd does.
ip link set lo up
ulimit -Hn 524288

stty -opost # no carriage returns
exec switch_root /new /bin/sh -c '
	sh /run/job/command </dev/null
	echo $? >/run/job/status
	stty -opost # waits until the console has sent all output
	echo 0 >/proc/sys/kernel/printk
	/run/busybox poweroff -f'
