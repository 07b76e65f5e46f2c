#!/bin/sh
# What `npm pack`, `npm install` from git and `npm ci` run: compiles and makes the launchers, so that the package is whole.
set -eu
cd "$(dirname "$0")/../.."
tsc=node_modules/typescript7/bin/tsc
if [ ! -e "$tsc" ]; then
  if [ "${npm_config_global:-}" = true ]; then
    echo 'npm cannot compile a package from git with -g. In two steps: npm pack GIT-URL; npm install -g ./predastore-*.tgz' >&2
    exit 1
  fi
  echo 'predastore is not compiled: the compiler is missing, which `npm ci` without --omit=dev installs' >&2
  exit 0
fi
./scripts/build/compile.sh
# A package that others install carries the native core where cargo is, and nats-server where Go is. A clone waits for `make build`.
if [ "${npm_command:-}" = pack ] || [ -n "${_PACOTE_NO_PREPARE_:-}" ]; then # npm sets the second while it prepares a package from git
  node dist/scripts/build/build-native.js
  node dist/scripts/fetch-nats-server.js --for-npm >&2
else
  node dist/scripts/build/build-native.js --cached
fi
./scripts/build/make-launchers.sh
