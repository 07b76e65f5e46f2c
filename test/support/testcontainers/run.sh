#!/bin/sh
# run.sh FILE: runs a Python program that uses Testcontainers, against Podman's Docker-compatible socket. Start it in a
# new network namespace, because Testcontainers publishes ports on all addresses. `make test-image` installs the library.
set -eu
work=$(mktemp -d)
ip link set lo up
podman system service --time=0 "unix://$work/socket" >&2 &
service=$!
trap 'kill $service; wait $service || true; rm -rf "$work"' EXIT
until [ -S "$work/socket" ]; do
  kill -0 $service
  sleep 0.2
done
# Ryuk, which removes forgotten containers, would be pulled from a registry.
DOCKER_HOST="unix://$work/socket" TESTCONTAINERS_RYUK_DISABLED=true NO_PROXY=127.0.0.1 no_proxy=127.0.0.1 \
  TESTCONTAINERS_CONNECTION_MODE=docker_host TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1 \
  .cache/testcontainers/bin/python "$1"
