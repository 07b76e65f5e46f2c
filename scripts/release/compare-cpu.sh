#!/bin/sh
# What `make bench-release` runs: builds an earlier commit in .cache/previous, and compares this checkout with it
# in the usual rows of s3-table.ts. Both run on the Node.js and the nats-server that we ship now.
#
#   ./scripts/release/compare-cpu.sh TAG_OR_COMMIT [options of s3-table.js]
set -eu
cd "$(dirname "$0")/../.."
commit="$(git rev-parse --quiet --verify "${1:-}^{commit}")" || {
  echo 'Name the tag or commit of the previous release: make bench-release PREVIOUS=COMMIT' >&2
  exit 2
}
shift
PATH="$PWD/.cache/shipped:$PATH"
previous=".cache/previous/$commit"
[ -d "$previous" ] || git clone --quiet --no-checkout . "$previous"
git -C "$previous" checkout --quiet --detach "$commit"
[ -x "$previous/bin/s3d" ] || (cd "$previous" && npm ci --loglevel=error) >&2
for checkout in . "$previous"; do
  # `make build` would leave the native core to a build in the background.
  (cd "$checkout" && node dist/scripts/build/build-native.js --required && make --silent build) >&2
done
exec node dist/scripts/bench/s3-table.js --slices 8 --cpu-limit 1.1 "$@" this=. "previous=$previous"
