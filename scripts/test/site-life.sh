#!/usr/bin/env bash
# Takes a small site through its life, on installed packages under systemd (docs/internals/reliability.md).
#
#   --from DEB         the package with which the site begins, of release 0.9.0 or later
#   --to DEB           the package to which it is upgraded
#   --machines N       1 or 3; default 3
#   --minutes N        default 60
#   --last-minutes N   extends the last quarter to this length, so that a slow leak shows
#   --seed TEXT        repeats the sizes, the order of the events and the machines that they hit
#   --only EVENT       sets the site up with --to, and runs only this event; you can repeat the option
#
# With `guests` as the first argument, it instead measures what a client with one address feels of trouble on its
# node. That takes --to, --machines and --only, and also needs Go:
#
#   --rounds N       how often each restart and crash happens; default 20
#   --without-core   turns the native core off
#
# Needs root, debootstrap, systemd-container, iproute2, restic, python3, a C compiler and loop devices, on x64.
# BARE_ROOT names the result of an earlier debootstrap with libfaketime, which is only copied. The machines live in
# namespaces that reach no other host and end with the run. Exits with 1 if a promise was broken, and then keeps
# the disks and the logs.
set -euo pipefail
checkout=$(realpath "$(dirname "$0")/../..")
work=$(mktemp -d -t predastore-site-XXXXXX)

# The systemd of each machine needs a control group of its own, below that of this script.
groups=()
while IFS=: read -r _ controller path; do
  case $controller in
    '') groups+=("$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)$path/${work##*/}") ;;
    name=systemd) groups+=("/sys/fs/cgroup/systemd$path/${work##*/}") ;;
  esac
done </proc/self/cgroup
mkdir "${groups[@]}"
trap 'sleep 1; find "${groups[@]}" -depth -type d -exec rmdir {} +' EXIT

if [ -z "${BARE_ROOT:-}" ]; then
  export BARE_ROOT=$work/bare
  debootstrap --variant=minbase --include=systemd,libfaketime bookworm "$BARE_ROOT" >"$work/debootstrap.log"
fi
cc -O2 -pthread -o "$work/delay-syncs" "$checkout/test/support/perturbation/delay-syncs.c"

program=site-life
if [ "${1:-}" = guests ]; then
  program=$1
  shift
  go build -C "$checkout/test/support/guests/go" -buildvcs=false -o "$work/guest"
fi

# The shell stays as process 1, because it reaps orphans.
export AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED=true
SITE_DIRECTORY=$work SITE_CGROUPS="${groups[*]}" setpriv --pdeathsig KILL \
  unshare --net --mount --pid --fork --kill-child --mount-proc \
  sh -c 'mount -t tmpfs tmpfs /run && mount --make-rshared / && node "$@"; exit $?' sh \
  --import "$checkout/test/support/typescript-hooks.js" "$checkout/test/support/$program/main.ts" "$@" ||
  { echo "The disks and the logs are in $work." && exit 1; }
rm -rf "$work"
