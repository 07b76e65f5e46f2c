#!/bin/sh
# Upgrades three nodes from 0.9.0 or a later release to this checkout, one by one, while clients write and verify.
# It then rolls back one node and all nodes, and upgrades again. With --cluster-version, the old nodes begin at
# that lower version. With --old-server, the nodes also change from that nats-server and back.
# With --second-site, a bucket is replicated to one more node, which is upgraded after the rollback.
#
#   ./scripts/rolling-upgrade.sh OLD_CHECKOUT [--light] [--cluster-version N] [--second-site] [--old-server PROGRAM] [--seed TEXT] [--report FILE]
#
# Needs `make build` in both checkouts. Ends with 1, and keeps logs and data, when something was lost or a node did not catch up.
set -eu
root="$(cd "$(dirname "$0")/.." && pwd)"
exec node --import "$root/test/support/typescript-hooks.js" "$root/test/support/soak/rolling-upgrade.ts" "$@"
