#!/bin/sh
# Runs test/kubernetes: starts Kubernetes on this machine, and follows docs/guide/kubernetes.md on it. The
# arguments go to jest.
#
# Needs root, podman or docker with the image (`make image`, or the one that TEST_IMAGE names), and
# `make test-tools`. It installs Kubernetes, Helm, etcd, CoreDNS and Traefik from conda-forge if one is missing.
#
# The run has namespaces of its own, without a route to another host. Its processes, mounts and firewall rules
# end with them, and this script removes its cgroups and files.
set -eu
cd "$(dirname "$0")/../.."
tools=/usr/local/lib/kubernetes
PATH=$tools/bin:$PATH

fail() {
  echo "$1" >&2
  exit 1
}

install_programs() {
  for program in containerd ctr runc nft ip curl openssl /usr/lib/cni/ptp; do
    command -v "$program" >/dev/null ||
      fail "$program is missing. Run: apt-get install containerd containernetworking-plugins nftables iproute2 curl openssl"
  done
  for program in helm kubectl kube-apiserver kubelet etcd coredns traefik; do
    command -v "$program" >/dev/null && continue
    command -v micromamba >/dev/null ||
      fail "$program is missing. Install it, or micromamba, with which this script installs it."
    # Later kubelets need a newer containerd than that of Debian 12.
    micromamba create -y -q -p "$tools" -c conda-forge kubernetes-server=1.34 kubernetes-node=1.34 \
      kubernetes-client=1.34 kubernetes-helm etcd coredns traefik
  done
}

# Every pod has a container that only holds its namespaces. Its image is made here, so that none is pulled.
save_images() {
  engine=${CONTAINER_ENGINE:-$(command -v podman || echo docker)}
  name=localhost/predastore-kubernetes
  "$engine" tag "${TEST_IMAGE:-predastore}" $name:node
  mkdir "$work/pause"
  printf 'FROM %s\nENTRYPOINT ["sleep", "infinity"]\n' $name:node >"$work/pause/Dockerfile"
  "$engine" build --quiet --tag $name:pause "$work/pause" >/dev/null 2>&1 || fail "$engine cannot build an image."
  for tag in pause node; do
    "$engine" save $name:$tag >"$work/$tag.tar"
    "$engine" rmi $name:$tag >/dev/null
  done
}

# One directory for each hierarchy. With cgroups v1 it is below the present group, whose limits then still
# apply. Version 2 gives no controllers to the children of a group that has processes.
cgroup_directories() {
  if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    echo "/sys/fs/cgroup/${work##*/}"
    return
  fi
  while IFS=: read -r _ controllers path; do
    [ -z "$controllers" ] || echo "/sys/fs/cgroup/${controllers#name=}${path%/}/${work##*/}"
  done </proc/self/cgroup
}

enter_cgroups() {
  for group in $groups; do
    mkdir "$group"
    for file in cpuset.cpus cpuset.mems; do
      [ ! -e "$group/cgroup.clone_children" ] || [ ! -e "$group/$file" ] || cat "$group/../$file" >"$group/$file"
    done
    # 0 is the process that writes.
    echo 0 >"$group/cgroup.procs"
  done
}

# Shows the groups of the run as the roots, so that the kubelet creates its groups below them.
mount_cgroups() {
  if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    umount -R /sys/fs/cgroup
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mkdir /sys/fs/cgroup/init
    echo 0 >/sys/fs/cgroup/init/cgroup.procs
    return
  fi
  umount -R /sys/fs/cgroup
  mount -t tmpfs tmpfs /sys/fs/cgroup
  cut -d: -f2 /proc/self/cgroup | grep . | while read -r controllers; do
    mkdir "/sys/fs/cgroup/${controllers#name=}"
    mount -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/${controllers#name=}"
  done
}

run_isolated() {
  mount_cgroups
  # The kubelet and containerd write there, whatever their settings say.
  for directory in /run /var/lib /var/log; do mount -t tmpfs tmpfs $directory; done
  # The kubelet would change these for the whole machine, so it gets copies.
  for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops \
    kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
    cat /proc/sys/$setting >"/run/${setting##*/}"
    mount --bind "/run/${setting##*/}" /proc/sys/$setting
  done
  mount --make-rshared /
  ip link set lo up
  npm test -- test/kubernetes "$@"
}

# The last processes may take a moment to leave their groups.
clean_up() {
  for group in $groups; do
    for _ in $(seq 30); do
      [ ! -d "$group" ] || find "$group" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 1
    done
    [ ! -d "$group" ] || echo "The cgroup $group could not be removed." >&2
  done
  rm -rf "$work"
}

if [ -n "${KUBERNETES_DIRECTORY:-}" ]; then
  run_isolated "$@"
  exit
fi
[ "$(id -u)" = 0 ] || fail 'The kubelet needs root.'
install_programs
work=$(mktemp -d -t predastore-kubernetes-XXXXXX)
groups=$(cgroup_directories)
trap clean_up EXIT
trap 'exit 130' INT TERM
save_images
(
  enter_cgroups
  KUBERNETES_DIRECTORY=$work exec unshare --net --mount --uts --ipc --cgroup --pid --fork --kill-child \
    --mount-proc scripts/test/test-kubernetes.sh "$@"
)
