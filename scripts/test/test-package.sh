#!/usr/bin/env bash
# test-package.sh DIRECTORY: installs the .deb and the tarball of that directory in a bare Debian root. Each serves
# a first object after the README's steps under systemd. Then, with a mock of systemd, each serves an S3 client, and
# the .deb is upgraded and purged. Neither may hold a nats-server that is older than the supplied one.
# Needs root, debootstrap, systemd-container, iproute2 and curl.
#
# The test runs in its own network, mount and process namespaces. Its only network is loopback, and nothing that
# it starts or mounts outlives it. BARE_ROOT names the result of an earlier debootstrap, which is only copied.
set -euo pipefail
packages=$(realpath "${1:?usage: test-package.sh DIRECTORY}")
checkout=$(realpath "$(dirname "$0")/../..")
debian_architecture=$(dpkg --print-architecture)
architecture=${debian_architecture/amd64/x64}
deb=$(grep -o "predastore_.*_$debian_architecture\.deb" "$packages/SHA256SUMS")
tarball=$(grep -o "predastore-.*-linux-$architecture\.tar\.gz" "$packages/SHA256SUMS")
supplied_server=$(sed -n "s/^export const SUPPLIED_SERVER = '\(.*\)';/\1/p" "$checkout/src/net/bus/server-version.ts")

fail() {
  echo "FAILED: $*" >&2
  [ ! -s "${root:-}/node.log" ] || tail -n 20 "$root/node.log" >&2
  exit 1
}

# Prints the commands below the heading "Install" of a page, for this machine's architecture and without the build.
install_commands() {
  # shellcheck disable=SC2016 # the backticks are those of Markdown
  sed -n '/^## Install$/,/^## /p' "$checkout/$1" | sed -n '/^```sh$/,/^```$/{/^```/!p}' |
    sed "/^make /d; s|dist/packages/||; s/_amd64/_$debian_architecture/; s/-x64/-$architecture/"
}

# The README installs the .deb. For the tarball, the guide's two commands take the place of that line.
first_steps() {
  if [ "$1" = deb ]; then
    install_commands README.md
  else
    install_commands docs/guide/deploy.md | grep -E '^(tar |/opt/)'
    install_commands README.md | grep -v '^dpkg -i '
  fi
}

# Asks the program itself, because the file VERSIONS only repeats what the build has assumed.
check_server() { # NAME UNPACKED_DIRECTORY
  local version
  version=$("$(find "$2" -path '*/libexec/nats-server')" --version | sed 's/.*v//')
  printf '%s\n' "${supplied_server:?}" "$version" | sort -C -V ||
    fail "$1 holds nats-server $version, which is older than $supplied_server"
  echo "ok: $1 holds nats-server $version"
  rm -rf "$2"
}

# Boots the root. systemd runs the steps as root and then shuts down.
follow_readme() {
  local root=$2
  mkdir "$root/release"
  cp "$packages/$deb" "$packages/$tarball" "$root/release/"
  {
    echo 'exec >/steps.log 2>&1; cd /release'
    echo 'if command -v node || command -v nats-server || command -v cc; then exit 1; fi'
    first_steps "$1"
    echo 'echo hello | predastore put - photos/hello.txt; predastore get photos/hello.txt -'
    echo 'systemctl is-active predastore'
    # The user of the node cannot read this directory, and `recover` becomes that user.
    echo 'cd /root; runuser -u predastore -- predastore version'
    echo 'systemctl stop predastore; predastore recover'
    echo '{ predastore recover --backup /root/backup 2>&1 || true; } | grep "cannot read /root/backup"'
    echo 'touch /succeeded'
  } >"$root/steps.sh"
  printf '[Unit]\nSuccessAction=poweroff\nFailureAction=poweroff\n[Service]\nType=oneshot\nUser=root\nExecStart=%s\n' \
    '/bin/bash -eo pipefail /steps.sh' >"$root/etc/systemd/system/steps.service"
  timeout 600 systemd-nspawn --quiet --directory "$root" --private-network --register=no --keep-unit \
    --link-journal=no --console=pipe --boot systemd.unit=steps.service </dev/null >"$root/boot.log" 2>&1 ||
    fail "the root did not boot or shut down: $(tail -n 20 "$root/boot.log")"
  if [ ! -e "$root/succeeded" ] || ! grep -qx hello "$root/steps.log"; then fail "$(cat "$root/steps.log")"; fi
  rm -rf --one-file-system "$root"
}

if [ "${2:-}" != --isolated ]; then
  [ "$(id -u)" -eq 0 ] || fail 'the test needs root, for chroot'
  work=$(mktemp -d)
  trap 'rm -rf --one-file-system "$work"' EXIT
  (cd "$packages" && sha256sum --quiet --check SHA256SUMS)
  dpkg-deb --extract "$packages/$deb" "$work/unpacked"
  check_server "$deb" "$work/unpacked"
  tar -C "$work" --one-top-level=unpacked -xf "$packages/$tarball"
  check_server "$tarball" "$work/unpacked"
  if [ -z "${BARE_ROOT:-}" ]; then
    BARE_ROOT=$work/bare
    debootstrap --variant=minbase --include=systemd bookworm "$BARE_ROOT" >"$work/log" || fail "$(tail -n 5 "$work/log")"
  fi
  for format in deb tarball; do
    cp -a "$BARE_ROOT" "$work/booted"
    follow_readme "$format" "$work/booted"
    echo "ok: the README's steps with the $format"
    cp -a "$BARE_ROOT" "$work/$format"
    unshare --net --mount --pid --fork --kill-child --mount-proc "$0" "$packages" --isolated "$format" "$work/$format"
    echo "ok: the $format"
  done
  exit 0
fi

format=$3
root=$4
address=127.36.0.1

inside() { chroot "$root" /usr/bin/env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root "$@"; }

# Prints a field of the JSON that `predastore init` printed.
field() { node -p 'JSON.parse(fs.readFileSync(process.argv[1]))[process.argv[2]]' "$root/init.json" "$1"; }

s3() {
  local path=$1
  shift
  curl --silent --show-error --fail-with-body --noproxy '*' --cacert "$root$(field ca_file)" \
    --aws-sigv4 "aws:amz:$(field region):s3" --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
    --config <(echo "user = \"$(field access_key_id):$(field secret_access_key)\"") "$@" "$(field endpoint)/$path"
}

# Starts the node as the unit does: with its user, its variables and its command.
start_node() {
  local variables
  mapfile -t variables < <(sed -n 's/^Environment=//p' "$root$unit"; grep '^PREDASTORE_' "$root/etc/predastore/environment")
  # shellcheck disable=SC2046 # the command has several words
  inside setpriv --reuid predastore --regid predastore --init-groups --no-new-privs \
    env HOME=/var/lib/predastore "${variables[@]}" $(sed -n 's/^ExecStart=//p' "$root$unit") >>"$root/node.log" 2>&1 &
  node_job=$!
  for _ in $(seq 240); do
    if s3 -/readyz >/dev/null 2>&1; then return; fi
    sleep 0.5
  done
  fail 'the node did not become ready'
}

node_pid() { node -p 'JSON.parse(fs.readFileSync(process.argv[1])).pid' "$root"/var/lib/predastore/node-*/s3d.process.json; }

stop_node() {
  kill "$(node_pid)"
  wait "$node_job" || fail 'the node did not stop cleanly'
}

read_object() { s3 bucket/object | cmp - "$root/object" || fail 'GET returned other bytes than PUT stored'; }

use_store() {
  [ "$(inside stat -c %U:%a /var/lib/predastore)" = predastore:700 ] || fail 'the data directory has another owner or mode'
  [ -z "$(find "$root/etc/systemd" -name predastore.service)" ] || fail 'the unconfigured service is enabled'
  inside bash -c "source $share/bash-completion/completions/predastore && complete -p predastore" >/dev/null
  inside predastore init --address "$address" --no-start --json >"$root/init.json"
  start_node
  head -c 3000000 /dev/urandom >"$root/object"
  s3 bucket --request PUT
  s3 bucket/object --upload-file "$root/object"
  read_object
  inside predastore status --json | grep '"native_core": *"loaded"' >/dev/null || fail 'the native core is not loaded'
  inside install -d -o predastore -m 0700 /mnt/disk
  inside predastore disk add /mnt/disk
  inside predastore doctor || fail 'doctor reports a failure'
}

# systemd does not run in a chroot, so these programs record what the package asks of it.
mock_systemd() {
  mkdir -p "$root/run/systemd/system" "$root/lib/systemd"
  # shellcheck disable=SC2016 # the mock expands its own arguments
  printf '#!/bin/sh\necho "$*" >>/systemctl.log\n[ "$1" != is-active ] || [ -e /init.json ]\n' >"$root/usr/bin/systemctl"
  printf '#!/bin/sh\n' >"$root/lib/systemd/systemd-sysctl"
  chmod 755 "$root/usr/bin/systemctl" "$root/lib/systemd/systemd-sysctl"
}

expect_no_service_change() {
  if grep -vE '^(daemon-reload|is-active|cat)' "$root/systemctl.log"; then fail "$1 changed the state of the service"; fi
}

kept_files() { (cd "$root" && find etc/predastore var/lib/predastore mnt/disk -type f -print0 | sort -z | xargs -0 sha256sum); }

test_deb() {
  unit=/usr/lib/systemd/system/predastore.service share=/usr/share
  cp "$packages/$deb" "$root/predastore.deb"
  mock_systemd
  inside dpkg --install /predastore.deb
  expect_no_service_change 'the installation'
  [ -z "$(inside dpkg --verify predastore)" ] || fail 'files differ from their checksums'
  use_store

  local before drop_in=$root/etc/systemd/system/predastore.service.d/data-dir.conf
  before=$(node_pid)
  # Release 0.5.0 wrote this for --data-dir.
  mkdir -p "${drop_in%/*}"
  printf '[Unit]\nRequiresMountsFor="/mnt/a-b"\n' >"$drop_in"
  inside dpkg --install /predastore.deb
  grep -qxF 'Wants=mnt.mount mnt-a\x2db.mount' "$drop_in" || fail "the mount is still required: $(cat "$drop_in")"
  expect_no_service_change 'the upgrade'
  read_object
  [ "$(node_pid)" = "$before" ] || fail 'the upgrade restarted the node'
  stop_node

  before=$(kept_files)
  inside dpkg --purge predastore
  grep -q '^stop predastore.service' "$root/systemctl.log" || fail 'the removal did not stop the service'
  [ ! -e "$root/usr/lib/predastore" ] || fail 'the purge left programs behind'
  [ "$(kept_files)" = "$before" ] || fail 'the purge changed keys or data'
  inside dpkg --install /predastore.deb
  start_node
  read_object
  stop_node
}

test_tarball() {
  unit=/usr/local/lib/systemd/system/predastore.service share=/usr/local/share
  local name=${tarball%.tar.gz}
  tar -C "$root/tmp" -xf "$packages/$tarball"
  if inside "/tmp/$name/install.sh" 2>/dev/null; then fail 'install.sh accepted a directory that the service cannot read'; fi
  mv "$root/tmp/$name" "$root/opt/"
  inside "/opt/$name/install.sh"
  use_store
  stop_node

  # Doctor must explain why a stopped node would not start.
  inside chown root /etc/predastore/encryption.key /etc/predastore/admin.secret
  if inside predastore doctor >"$root/doctor.log"; then fail 'doctor overlooked a stopped node'; fi
  for name in encryption.key admin.secret; do
    grep -q "chown predastore /etc/predastore/$name" "$root/doctor.log" || fail "$(cat "$root/doctor.log")"
  done
}

ip link set lo up
mount -t proc proc "$root/proc"
if inside sh -c 'command -v node || command -v nats-server'; then fail 'the root is not bare'; fi
"test_$format"
