#!/usr/bin/env bash
# test-spinifex.sh DIRECTORY [JEST OPTION...]: follows the manual's migration under Spinifex with each package of
# that directory, in a Debian root that boots systemd. Needs root, debootstrap, systemd-nspawn and openssl.
#
# This script fetches what needs a network. The test then runs in a network namespace that has only loopback.
# SYSTEMD_ROOT names the result of an earlier debootstrap with the options below, which is only copied.
set -euo pipefail
packages=$(realpath "${1:?usage: test-spinifex.sh DIRECTORY [JEST OPTION...]}")
shift
cd "$(dirname "$0")/../.."

fail() {
  echo "FAILED: $*" >&2
  exit 1
}

[ "$(id -u)" -eq 0 ] || fail 'the test needs root, for systemd-nspawn'
command -v systemd-nspawn >/dev/null || fail 'the test needs systemd-nspawn: apt-get install systemd-container'
umask 022
work=$(mktemp -d)
groups=()
clean_up() {
  rm -rf --one-file-system "$work"
  for group in "${groups[@]}"; do find "$group" -depth -type d -delete; done
}
trap clean_up EXIT

if [ -z "${SYSTEMD_ROOT:-}" ]; then
  SYSTEMD_ROOT=$work/debian
  debootstrap --variant=minbase --include=systemd,nftables,curl,ca-certificates bookworm "$SYSTEMD_ROOT" >"$work/log" ||
    fail "$(tail -n 5 "$work/log")"
fi

version=$(node -p 'require("./package.json").version')
name=predastore-$version-linux-$(node -p process.arch)
inputs=$work/inputs
mkdir "$inputs"
cp "$packages/predastore_$version"-*_"$(dpkg --print-architecture).deb" "$inputs/predastore.deb"
cp "$packages/$name.tar.gz" "$inputs/predastore.tar.gz"
# Spinifex needs a nats-server of its own, and the npm package needs both programs.
tar -C "$inputs" --strip-components=2 -xf "$inputs/predastore.tar.gz" "$name/libexec/node" "$name/libexec/nats-server"

npm_package=$packages/predastore-$version.tgz
if [ ! -e "$npm_package" ]; then
  # Only a release includes it.
  npm_package=$(node --input-type=module -e "import { buildNpmPackage } from './dist/scripts/release/npm-package.js';
    console.log(buildNpmPackage(process.argv[1] + '/stage', process.argv[1]))" "$work")
fi
npm install --global --prefix "$inputs/npm" --prefer-offline --no-audit --no-fund --loglevel error "$npm_package"

# On a host without systemd, the container takes over the control group of its caller. Two containers in one group
# would end each other's services, so this one gets a new group below the present one.
own_group() { echo "$1$(sed -n "s/^[0-9]*:$2://p" /proc/self/cgroup)/predastore-spinifex-$$"; } # MOUNT HIERARCHY
if [ ! -d /run/systemd/system ]; then
  for mount in $(findmnt -n -o TARGET -t cgroup2 || true); do groups+=("$(own_group "$mount" '')"); done
  [ ! -d /sys/fs/cgroup/systemd ] || groups+=("$(own_group /sys/fs/cgroup/systemd name=systemd)")
fi

export SYSTEMD_ROOT TEST_PACKAGES=$inputs
(
  for group in "${groups[@]}"; do
    mkdir "$group"
    echo "$BASHPID" >"$group/cgroup.procs"
  done
  exec unshare --net npm test -- test/cluster/manual/spinifex -w 1 "$@"
)
