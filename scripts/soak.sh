#!/bin/sh
# Hours of mixed load with faults on one cluster. The history is checked after every round, and a verdict is printed.
#
#   ./scripts/soak.sh --minutes 120 [--calm] [--round SECONDS]
#       Network faults, pauses, and slow, aborting and flooding clients (none with --calm).
#       Memory, file descriptors, disk and JetStream consumers have to stay flat.
#   ./scripts/soak.sh --minutes 90 --operator [--steps NAME,NAME]
#       Restores, new disks, clones, long absences, paused writers and flipped bits (test/support/faults/operator-steps.ts).
#
#   --light        a few requests a second, for a machine that is shared
#   --seed TEXT    repeats a schedule
#   --report FILE  writes the result as JSON
#
# Needs `make build`. The cluster lives in $TMPDIR and listens on random loopback addresses, or on $FAULTS_NETWORK.* (such as 127.36.1).
# Ends with 1 when something grew or was lost, and with 2 when it is interrupted; logs and data are kept in both cases.
set -eu
cd "$(dirname "$0")/.."
exec node --import ./test/support/typescript-hooks.js test/support/soak/soak.ts "$@"
