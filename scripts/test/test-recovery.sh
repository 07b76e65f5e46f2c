#!/bin/sh
# Runs every cell of matrix.test.ts and going-back.test.ts in test/cluster/recovery. The arguments go to jest.
#
# Needs `make build`, iproute2, nftables, and root or user namespaces. The run has a network namespace of its
# own, in which it may block ports. PREVIOUS_RELEASE names a built checkout of the previous release; by
# default the script builds one from the history.
set -eu
cd "$(dirname "$0")/../.."
previous=a289062
if [ -z "${PREVIOUS_RELEASE:-}" ]; then
  # Outside the checkout, so that the two do not share modules.
  PREVIOUS_RELEASE=$(mktemp -d)
  trap 'rm -rf "$PREVIOUS_RELEASE"' EXIT
  git archive "$previous" | tar -C "$PREVIOUS_RELEASE" -x
  ln -s "$PWD/.cache" "$PREVIOUS_RELEASE/.cache"
  make -C "$PREVIOUS_RELEASE" build
fi
export PREVIOUS_RELEASE RECOVERY_CELLS=all
# Only the real root may mount the ext4 images of the disk events, which are skipped for other users.
if [ "$(id -u)" = 0 ]; then namespaces=-n; else namespaces=-rn; fi
unshare "$namespaces" sh -c 'ip link set lo up && npm test -- "$@"' sh \
  test/cluster/recovery/matrix test/cluster/recovery/going-back -w 1 --maxConcurrency 3 "$@"
