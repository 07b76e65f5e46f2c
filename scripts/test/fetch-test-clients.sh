#!/usr/bin/env bash
# Installs the outside S3 clients and servers, the browsers and the Vault that tests run. Packages of the system
# need root and apt. The tests skip what could not be installed, and say so. This script never fails.
set -uo pipefail

missing=()
need() { command -v "$1" >/dev/null || missing+=("$2"); } # PROGRAM PACKAGE
# A minimal Debian lacks these, and tests use them without checking.
need curl curl
need git git
need openssl openssl
# For the AWS CLI, boto3 and minio-py. pip also needs the certificates.
python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv ca-certificates)
need rclone rclone
need restic restic
need s3cmd s3cmd
need s3fs s3fs
# The blocks of docs/guide/proxies.md run in them.
need nginx nginx-light
need haproxy haproxy
# The console is tested in them.
need chromium-headless-shell chromium-headless-shell
command -v firefox >/dev/null || need firefox-esr firefox-esr

install_packages() {
  if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
    echo "tests need packages that only root can install: apt-get install $*" >&2
    return
  fi
  # A new container has no package lists.
  timeout 120 apt-get update -qq >/dev/null 2>&1
  for package in "$@"; do
    DEBIAN_FRONTEND=noninteractive timeout 300 apt-get install -y -qq --no-install-recommends "$package" >/dev/null 2>&1 ||
      echo "a package that tests need could not be installed: $package" >&2
  done
}
[ ${#missing[@]} -eq 0 ] || install_packages "${missing[@]}"

# Debian's AWS CLI and boto3 lack operations that the tests call, and ignore AWS_ENDPOINT_URL.
install_aws_clients() {
  local pins=test/support/aws-clients/requirements.txt folder=.cache/aws-clients
  cmp -s "$pins" "$folder/requirements.txt" && "$folder/bin/python" -I -c 'import awscli' 2>/dev/null && return
  rm -rf "$folder"
  python3 -m venv "$folder" &&
    timeout 300 "$folder/bin/python" -I -m pip install --quiet --disable-pip-version-check \
      --no-deps --only-binary :all: --requirement "$pins" &&
    cp "$pins" "$folder/requirements.txt" ||
    echo 'the AWS CLI, boto3 and minio-py could not be installed: they need Python 3.10 with venv, and PyPI' >&2
}
install_aws_clients

# The test of the Python example installs these wheels without a network. nkeys is published only as source.
fetch_nats_py() {
  local pins=test/support/nats-py-requirements.txt folder=.cache/nats-py
  cmp -s "$pins" "$folder/requirements.txt" && return
  rm -rf "$folder"
  timeout 300 .cache/aws-clients/bin/python -I -m pip wheel --quiet --disable-pip-version-check \
    --no-deps --wheel-dir "$folder" --requirement "$pins" &&
    cp "$pins" "$folder/requirements.txt" || echo 'tests skip what could not be had: nats-py' >&2
}
fetch_nats_py

# The package of promtool would start a server, so only the tool is unpacked.
fetch_promtool() {
  [ -x .cache/bin/promtool ] || type -P promtool >/dev/null && return
  local folder target=$PWD/.cache/bin/promtool
  folder=$(mktemp -d)
  (cd "$folder" && timeout 120 apt-get download -qq prometheus && dpkg-deb -x prometheus_*.deb . &&
    install -D usr/bin/promtool "$target") >/dev/null 2>&1 || echo 'tests skip what could not be had: promtool' >&2
  rm -rf "$folder"
}
fetch_promtool

# Programs that Debian does not have: Vault guards keys, MinIO and Garage take copies of buckets, and Helm
# renders the chart.
fetch_from_conda() { # PROGRAM PACKAGE
  type -P "$1" >/dev/null && return
  [ "$(id -u)" -eq 0 ] && type -P micromamba >/dev/null || return
  timeout 300 micromamba create -y -q -p "/usr/local/lib/$2" -c conda-forge "$2" >/dev/null 2>&1 &&
    ln -sf "../lib/$2/bin/$1" "/usr/local/bin/$1" || echo "tests skip what could not be had: $1" >&2
}
fetch_from_conda vault vault
fetch_from_conda minio minio-server
fetch_from_conda garage garage
fetch_from_conda helm kubernetes-helm

# MinIO's client. It stays in .cache, because the `mc` of a system may be Midnight Commander.
fetch_mc() {
  [ -x .cache/bin/mc ] && return
  type -P micromamba >/dev/null || return
  timeout 300 micromamba create -y -q -p "$PWD/.cache/minio-client" -c conda-forge minio-client >/dev/null 2>&1 &&
    mkdir -p .cache/bin && ln -sf ../minio-client/bin/mc .cache/bin/mc ||
    echo 'tests skip what could not be had: mc' >&2
}
fetch_mc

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

# The same for the adapter for Spinifex. `tidy` also downloads what the manual's `go mod tidy` reads.
timeout 300 go -C src/net/client/spinifex mod tidy -diff >/dev/null 2>&1 &&
  timeout 300 go -C src/net/client/spinifex test -c -vet=off -o /dev/null >/dev/null 2>&1 ||
  echo 'the adapter for Spinifex could not be built (it needs Go 1.25 and a tidy go.mod)' >&2
