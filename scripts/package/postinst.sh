#!/bin/sh
# Runs after dpkg has installed or upgraded the package.
set -eu
[ "$1" = configure ] || exit 0
/usr/lib/predastore/libexec/setup-system
if [ -e /usr/local/bin/s3d ]; then
  echo 'Warning: /usr/local/bin/s3d comes first on PATH, so the service runs it instead of this package. Remove it and /usr/local/bin/predastore.' >&2
fi
