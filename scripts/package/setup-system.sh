#!/bin/sh
# Prepares the system after the .deb or the tarball is installed: creates the service user and its directories,
# and has systemd read the unit. It never enables, starts or restarts the node, and can be run repeatedly.
set -eu
PATH="$PATH:/usr/sbin:/sbin"

getent group predastore >/dev/null || groupadd --system predastore
getent passwd predastore >/dev/null || useradd --system --gid predastore --no-create-home \
  --home-dir /var/lib/predastore --shell /usr/sbin/nologin --comment Predastore predastore

# Existing directories keep their owner and mode.
[ -e /etc/predastore ] || install -d -m 0755 /etc/predastore
[ -e /var/lib/predastore ] || install -d -o predastore -g predastore -m 0700 /var/lib/predastore

if [ -e /etc/systemd/system/predastore.service ]; then
  echo 'Warning: /etc/systemd/system/predastore.service overrides the unit of this package. Remove it to use the new one.' >&2
fi

# `init` and `join` up to release 0.5.0 made the node require the mounts of its data directory. systemd never repeats
# a start whose requirement has failed, so a late disk left the node down. The node now waits for the mount itself.
drop_in=/etc/systemd/system/predastore.service.d/data-dir.conf
if [ "$(grep -sc '^RequiresMountsFor=' "$drop_in")" = 1 ]; then
  path=$(sed -n 's|^RequiresMountsFor="\(/[^"\\%]*\)"$|\1|p' "$drop_in")
  mounts=''
  while [ -n "$path" ]; do
    mounts="$(systemd-escape --path --suffix=mount "$path" | sed 's/\\/&&/g')${mounts:+ $mounts}"
    path=${path%/*}
  done
  [ -z "$mounts" ] ||
    sed -i "s/^RequiresMountsFor=.*/Wants=$mounts\nAfter=$mounts/; s|^ReadWritePaths=\"/|ReadWritePaths=\"-/|" "$drop_in"
fi

# In a chroot or an image build there is no systemd, and the kernel is not the one that will run the node.
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || echo 'Warning: systemd did not read the unit. Run: systemctl daemon-reload' >&2
  # This applies only the three settings, with any overrides that the administrator has made.
  /lib/systemd/systemd-sysctl --prefix=/net/core/rmem_default --prefix=/net/core/rmem_max \
    --prefix=/net/core/wmem_max || echo 'Warning: the UDP buffers were not raised. See: predastore doctor' >&2
  if systemctl is-active --quiet predastore.service; then
    echo 'The node still runs the previous version. Restart one machine at a time:'
    echo '  systemctl restart predastore && predastore status --wait'
    exit 0
  fi
fi

if [ ! -e /etc/predastore/cluster.toml ]; then
  echo 'Predastore is installed. Run "predastore init" for a new store, or "predastore join" to join a cluster.'
fi
