#!/bin/sh
# Upgrades three nodes from an older version to this checkout, one by one, while clients write and verify.
# It then rolls back one node and all nodes, upgrades again and finalizes. --one-way omits the rollbacks, which
# the releases before 4a6b62f do not allow. With --old-server, the nodes also change from that nats-server and back.
# With --second-site, a bucket is replicated to one more node, which is upgraded after the rollback.
#
#   ./scripts/rolling-upgrade.sh OLD_CHECKOUT [--light] [--one-way] [--second-site] [--old-server PROGRAM] [--seed TEXT] [--report FILE]
#
# Needs `make build` in both checkouts. Ends with 1, and keeps logs and data, when something was lost or a node did not catch up.
set -eu
root="$(cd "$(dirname "$0")/.." && pwd)"
exec node --import "$root/test/support/typescript-hooks.js" "$root/test/support/soak/rolling-upgrade.ts" "$@"
