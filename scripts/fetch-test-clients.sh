#!/usr/bin/env bash
# Installs the outside S3 clients and servers, the browser and the Vault that tests run, where this user may: root on a machine with apt. What cannot be had is skipped by
# the tests, which say so. Never fails.
set -uo pipefail

missing=()
need() { command -v "$1" >/dev/null || missing+=("$2"); }
need aws awscli
need rclone rclone
need restic restic
need s3cmd s3cmd
need s3fs s3fs
# The console is tested in them.
need chromium chromium
command -v firefox >/dev/null || need firefox-esr firefox-esr
python3 -c 'import boto3' 2>/dev/null || missing+=(python3-boto3)

# promtool comes with a server that would be started: only the tool is taken.
fetch_promtool() {
  type -P promtool >/dev/null && return
  [ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null || return
  local folder
  folder=$(mktemp -d)
  (cd "$folder" && timeout 120 apt-get download -qq prometheus && dpkg-deb -x prometheus_*.deb . &&
    install usr/bin/promtool /usr/local/bin/promtool) >/dev/null 2>&1 || echo 'tests skip what could not be had: promtool' >&2
  rm -rf "$folder"
}
fetch_promtool

# Servers that Debian does not have: one guards keys in a test, the others take copies of buckets.
fetch_from_conda() { # PROGRAM PACKAGE
  type -P "$1" >/dev/null && return
  [ "$(id -u)" -eq 0 ] && type -P micromamba >/dev/null || return
  timeout 300 micromamba create -y -q -p "/usr/local/lib/$2" -c conda-forge "$2" >/dev/null 2>&1 &&
    ln -sf "../lib/$2/bin/$1" "/usr/local/bin/$1" || echo "tests skip what could not be had: $1" >&2
}
fetch_from_conda vault vault
fetch_from_conda minio minio-server
fetch_from_conda garage garage

# The Go client for the NodeStatus tests. Its modules are fetched here, because tests talk only to loopback.
build_node_status_client() {
  local source=test/support/node-status-client program=$PWD/.cache/node-status-client
  [ -x "$program" ] && [ -z "$(find "$source" -type f -newer "$program")" ] && return
  GOFIPS140=v1.0.0 timeout 300 go -C "$source" build -buildvcs=false -o "$program" . >/dev/null 2>&1 && touch "$program" ||
    echo 'tests skip what could not be built: the NodeStatus client (needs Go 1.26)' >&2
}
build_node_status_client

# Downloads the modules of the Go client and fills the build cache, so that its test needs no network.
timeout 300 go -C src/net/client/go test -c -vet=off -o /dev/null >/dev/null 2>&1 ||
  echo 'the tests of the Go client could not be built (they need Go 1.25)' >&2

[ ${#missing[@]} -eq 0 ] && exit 0
if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
  echo "tests skip what is not installed: apt-get install ${missing[*]}" >&2
  exit 0
fi
for package in "${missing[@]}"; do
  DEBIAN_FRONTEND=noninteractive timeout 300 apt-get install -y -qq --no-install-recommends "$package" >/dev/null 2>&1 ||
    echo "tests skip what could not be installed: $package" >&2
done
exit 0
