#!/bin/bash
# Prints the CPU time (user + system, all threads) of whole commands, as the median of RUNS runs (default 9).
# The target is 0.3 s. It uses the running cluster that `predastore status` finds:
#
#   predastore dev up -w 3node && scripts/bench/cli-startup.sh
set -euo pipefail
bin="$(cd "$(dirname "$0")/../../bin" && pwd)"
runs="${RUNS:-9}"
scratch="$(mktemp -d)"
trap 'rm -r "$scratch"' EXIT
# Node.js would parse these files, which takes 0.08 s for the CA bundle of a distribution.
unset NODE_EXTRA_CA_CERTS SSL_CERT_FILE
TIMEFORMAT='%U %S'

measure() {
  "$@" > /dev/null 2>&1 || echo "The next command exits with $?."
  for _ in $(seq "$runs"); do { time "$@" > /dev/null 2>&1 || true; } 2>&1; done |
    awk '{ print $1 + $2 }' | sort -n |
    awk -v name="${*##*/}" '{ all[NR] = $1 } END { printf "%.3f s  %s\n", all[int((NR + 1) / 2)], name }'
}

measure node -e ''
measure "$bin/s3d" --version
for line in --help status du 'key list' node 'tasks status repair' kms 'replication site' replication \
  'bucket rate-limit' env ca; do
  read -ra words <<< "$line"
  measure "$bin/predastore" "${words[@]}"
done
eval "$("$bin/predastore" client-key "$scratch/client.nk")"
measure "$bin/predastore" ls
