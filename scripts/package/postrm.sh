#!/bin/sh
# Runs after dpkg has removed the package. Even a purge keeps the data, the keys and the user who owns them,
# because they may be the only copy.
set -eu
case "$1" in
  remove)
    if [ -d /run/systemd/system ]; then
      systemctl daemon-reload || echo 'Warning: systemd still knows the unit. Run: systemctl daemon-reload' >&2
    fi
    ;;
  purge)
    # The link stays if it enables a unit that was installed in another way.
    link=/etc/systemd/system/multi-user.target.wants/predastore.service
    if [ -L "$link" ] && [ ! -e "$link" ]; then rm "$link"; fi
    echo 'The keys in /etc/predastore, the data in /var/lib/predastore and on added disks, and the user predastore are kept.'
    ;;
esac
