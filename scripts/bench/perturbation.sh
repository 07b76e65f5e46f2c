#!/bin/sh
# Measures three nodes on slow links and disks (docs/internals/benchmarks.md). --help lists the options.
#
# The code is in test/support/perturbation/. It runs in namespaces that reach no other host and end with this script.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d -t predastore-perturbation-XXXXXX)
# Killed nodes may still create a file during the first attempt.
trap 'rm -rf "$work" 2> /dev/null || { sleep 2; rm -rf "$work"; }' EXIT
# The shell stays as process 1, because it reaps orphans.
TMPDIR=$work setpriv --pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc \
  sh -c 'node "$@"; exit $?' sh --import "$root/test/support/typescript-hooks.js" \
  "$root/test/support/perturbation/main.ts" "$@" &
trap 'trap "" HUP INT TERM; kill -KILL $!; exit 143' HUP INT TERM
wait $!
