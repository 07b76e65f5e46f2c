#!/bin/sh
# Grows one machine to seven and retires the first, while a client writes and verifies (test/support/growth/).
#
#   --mib N      stored data, in MiB; default 64
#   --kills      also kills a random process during each step
#   --seed TEXT  repeats the random choices
#
# Needs `make build`, root, iproute2, python3 and loop devices. The hosts live in namespaces that end with the run.
# Exits with 1 when a promise was broken, and then keeps the logs of the nodes.
set -eu
cd "$(dirname "$0")/../.."
exec unshare --net --mount --pid --fork --kill-child --mount-proc \
  sh -c 'node --import ./test/support/typescript-hooks.js test/support/growth/growth.ts "$@"; exit $?' sh "$@"
