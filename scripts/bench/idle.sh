#!/bin/bash
# Measures what a node of an idle three-node cluster uses: CPU time, network bytes and disk writes.
#
#   scripts/bench/idle.sh [SECONDS] [CHECKOUT]
#
# The cluster runs in a network namespace of its own. The network figure is a third of all bytes on its
# loopback interface, with headers, so it includes the traffic between a node and its own nats-server.
# A second measurement follows with the s3d processes killed, which leaves the floor that nats-server's Raft
# groups set. Disk writes are those of /proc/PID/io, so TMPDIR must not be a tmpfs.
set -euo pipefail

if [[ -z ${IDLE_IN_NAMESPACE:-} ]]; then
  IDLE_IN_NAMESPACE=1 exec unshare --map-root-user --net "$0" "$@"
fi
seconds=${1:-60}
checkout=$(realpath "${2:-$(dirname "$0")/../..}")
# V8 compacts its heap once, some time after a start.
settle_seconds=${SETTLE_SECONDS:-60}
PREDA_DIR=$(mktemp -d)
export PREDA_DIR
nodes=() servers=()

predastore() { node "$checkout/dist/src/bin/predastore.js" "$@"; }

clean_up() {
  kill -KILL "${nodes[@]}" "${servers[@]}" 2>/dev/null || predastore dev down 3node >/dev/null || true
  rm -rf "$PREDA_DIR"
}

# Prints the CPU nanoseconds and the written bytes of the given processes.
usage_of() {
  for pid in "$@"; do cat /proc/"$pid"/task/*/schedstat /proc/"$pid"/io; done |
    awk '/^[0-9]/ { cpu += $1 } /^write_bytes/ { bytes += $2 } END { printf "%.0f %.0f", cpu, bytes }'
}

sample() {
  echo "$(usage_of "${nodes[@]}") $(usage_of "${servers[@]}") $(awk '$1 == "lo:" { print $2 }' /proc/net/dev)"
}

measure() {
  local before
  before=$(sample)
  sleep "$seconds"
  echo "$before $(sample)" | awk -v title="$1" -v share=$((3 * seconds)) '
    function rate(column) { return ($(column + 5) - $column) / share }
    { printf "%s, for each node:\n", title
      printf "  CPU      s3d %.2f %%, nats-server %.2f %%\n", rate(1) / 1e7, rate(3) / 1e7
      printf "  disk     s3d %.2f kB/s, nats-server %.2f kB/s\n", rate(2) / 1e3, rate(4) / 1e3
      printf "  network  %.2f kB/s\n", rate(5) / 1e3 }'
}

trap clean_up EXIT
ip link set lo up
cd "$checkout"
predastore dev up 3node --wait >/dev/null
for pid in $(pgrep --ns $$ --nslist net -x nats-server); do
  servers+=("$pid")
  nodes+=("$(ps -o ppid= -p "$pid" | tr -d ' ')")
done
if ((${#servers[@]} != 3)); then
  echo "expected 3 nats-server processes, found ${#servers[@]}" >&2
  exit 1
fi
sleep "$settle_seconds"
measure 'Idle cluster'
kill -KILL "${nodes[@]}"
nodes=()
sleep 10
measure 'nats-server alone, with the same streams'
