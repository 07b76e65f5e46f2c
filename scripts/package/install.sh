#!/bin/sh
# Makes this unpacked directory the installed Predastore: links its commands into /usr/local/bin, installs the
# systemd unit and the shell completions, and creates the service user. The directory must stay where it is.
#
#   tar -C /opt -xf predastore-VERSION-linux-x64.tar.gz && /opt/predastore-VERSION-linux-x64/install.sh
#
# To upgrade, do the same with the new tarball, restart the node, and then delete the previous directory.
set -eu
here="$(dirname "$(readlink -f "$0")")"

refuse() {
  echo "install.sh: $1" >&2
  exit 2
}

[ $# -eq 0 ] || refuse 'it takes no arguments.'
[ "$(id -u)" -eq 0 ] || refuse "it must run as root. Without installing, you can run $here/bin/predastore."
case "$here" in
  /home/* | /root/* | /tmp/* | /var/tmp/* | /run/*) refuse "the service cannot read $here. Unpack the tarball in /opt." ;;
esac
directory="$here"
while [ "$directory" != / ]; do
  [ -n "$(find "$directory" -maxdepth 0 -user root -perm -005 ! -perm -002)" ] ||
    refuse "$directory must belong to root, and others must be able to read but not write it. Unpack the tarball in /opt as root."
  directory="$(dirname "$directory")"
done
"$here/bin/predastore" --version >/dev/null || refuse 'the programs do not run here. They need Linux with glibc 2.35 or newer, on the architecture in the name of the tarball.'

umask 022
mkdir -p /usr/local/bin
ln -sfn "$here/bin/predastore" /usr/local/bin/predastore
ln -sfn "$here/bin/s3d" /usr/local/bin/s3d
(cd "$here/system" && find . -type f -exec install -D -m 0644 {} /usr/local/{} ';')
"$here/libexec/setup-system"
