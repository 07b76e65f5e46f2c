#!/bin/sh
# Installs Testcontainers for Python in .cache, for `make test-image`. The test is skipped if that fails.
set -u
pins=test/support/testcontainers/requirements.txt
folder=.cache/testcontainers
cmp -s "$pins" "$folder/requirements.txt" && exit
if python3 -m venv --clear "$folder" &&
  timeout 300 "$folder/bin/python" -I -m pip install --quiet --disable-pip-version-check \
    --no-deps --only-binary :all: --requirement "$pins"; then
  cp "$pins" "$folder/requirements.txt"
else
  echo 'Testcontainers could not be installed: it needs Python 3.10 with venv, and PyPI' >&2
fi
