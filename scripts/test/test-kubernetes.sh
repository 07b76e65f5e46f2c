#!/bin/sh
# Runs test/kubernetes: installs the Helm chart on a real kube-apiserver, and runs its pods in namespaces. The
# arguments go to jest.
#
# Needs `make build`, root, iproute2 and curl. It installs helm, kubectl, kube-apiserver and etcd from
# conda-forge if one is missing. The run has network and mount namespaces of its own.
set -eu
cd "$(dirname "$0")/../.."
tools=/usr/local/lib/kubernetes
PATH=$tools/bin:$PATH
for program in helm kubectl kube-apiserver etcd; do
  command -v "$program" >/dev/null && continue
  if ! command -v micromamba >/dev/null; then
    echo "$program is missing. Install it, or micromamba, with which this script installs it." >&2
    exit 1
  fi
  micromamba create -y -q -p "$tools" -c conda-forge kubernetes-server kubernetes-client kubernetes-helm etcd
done
NATS_SERVER_BIN=$(node dist/scripts/fetch-nats-server.js)
export NATS_SERVER_BIN KUBERNETES_SCENARIO=1
# `ip netns` keeps its names in /run.
unshare --net --mount sh -c 'mount -t tmpfs tmpfs /run && ip link set lo up && npm test -- test/kubernetes "$@"' sh "$@"
