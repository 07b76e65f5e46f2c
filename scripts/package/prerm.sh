#!/bin/sh
# Stops the node before dpkg removes its programs. An upgrade leaves it running, because machines that upgrade
# at the same time must not restart at the same time.
set -eu
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
  systemctl stop predastore.service
fi
