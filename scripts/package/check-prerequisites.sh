#!/bin/sh
# check-prerequisites.sh package|image [OS_RELEASE_FILE]: lists everything that this machine lacks for that
# target of make, and prints one line that installs it. It runs before npm has installed or compiled anything.
set -eu
target=${1:?usage: check-prerequisites.sh package|image [OS_RELEASE_FILE]}
os_release=${2:-/etc/os-release}
cd "$(dirname "$0")/../.."

missing=''
packages=''
rust_command=''

has() { command -v "$1" >/dev/null; }

lacks() { # WHAT [DEBIAN_PACKAGES]
  missing="$missing  - $1
"
  for package in ${2:-}; do
    case "$packages " in *" $package "*) ;; *) packages="$packages $package" ;; esac
  done
}

is_at_least() { # PROGRAM VERSION
  found=$("$1" --version 2>/dev/null | sed -n '1s/^[^0-9]*\([0-9.]*\).*/\1/p')
  printf '%s\n' "$2" "${found:-0}" | sort -C -V
}

# The package `cargo` of the stable distributions is too old. Debian 12 has a current one for its browsers.
choose_rust() {
  if has rustup; then
    rust_command='rustup update stable && rustup default stable'
  elif grep -qs 'CODENAME=bookworm' "$os_release"; then
    # The final minus tells apt to leave out a recommended package, which would add 680 MB of unused LLVM tools.
    lacks 'cargo-web from the apt suite bookworm-security, which has that Rust' \
      'ca-certificates cargo-web rustc-web rust-web-llvm-'
  elif has apt-get && ! grep -qs 'CODENAME=jammy' "$os_release"; then
    packages="$packages ca-certificates rustup"
    rust_command='rustup default stable'
  else
    packages="$packages ca-certificates curl"
    rust_command='curl -fsS https://sh.rustup.rs | sh -s -- -y && . ~/.cargo/env'
  fi
}

check_engine() { # PROGRAM
  if has "$1"; then
    "$1" info >/dev/null 2>&1 || lacks "access to $1: \"$1 info\" fails. Start it, or ask for the right to use it."
    return
  fi
  case $1 in
    docker) lacks docker docker.io ;;
    podman | buildah) lacks "$1" "$1" ;;
    *) lacks "$1, which CONTAINER_ENGINE names" ;;
  esac
}

node_version=$(sed -n 's/.*"node": "[^0-9]*\([0-9.]*\).*/\1/p' package.json)
if ! is_at_least node "$node_version" || ! has npm; then
  lacks "Node.js $node_version or newer with npm, which you get from https://nodejs.org"
fi
rust_version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' src/base/native/core/Cargo.toml)
if ! is_at_least cargo "$rust_version" || ! is_at_least rustc "$rust_version"; then
  lacks "Rust $rust_version or newer with cargo, for the native core"
  choose_rust
fi
echo '#include <stdlib.h>' | cc -E - >/dev/null 2>&1 || lacks 'a C compiler with its headers' 'gcc libc6-dev'
has readelf || lacks readelf binutils
has dpkg-deb || lacks dpkg-deb dpkg
has find || lacks find findutils
has tar || lacks tar tar
has gzip || lacks gzip gzip
nats_version=$(sed -n "s/^export const SUPPLIED_SERVER = '\(.*\)';/\1/p" src/net/bus/server-version.ts)
architecture=$(uname -m | sed 's/x86_64/x64/; s/aarch64/arm64/')
if [ -n "${NATS_SERVER_BIN:-}" ]; then
  is_at_least "$NATS_SERVER_BIN" "$nats_version" ||
    lacks "nats-server $nats_version or newer in NATS_SERVER_BIN. Without that variable, the build compiles it with Go."
elif [ ! -e ".cache/inputs/nats-server-$nats_version-linux-$architecture" ] && ! has go; then
  lacks "Go, to compile nats-server $nats_version, unless NATS_SERVER_BIN names that server or a newer one" \
    'ca-certificates golang-go'
fi
if [ "$target" = image ]; then
  has apt-get || [ -d .cache/inputs/debian ] || lacks "apt, to download the image's Debian packages"
  # Without an engine, the target only writes the archive.
  [ -z "${CONTAINER_ENGINE:-}" ] || check_engine "$CONTAINER_ENGINE"
fi
[ -n "$missing" ] || exit 0

line=$rust_command
if [ -n "$packages" ]; then
  if [ "$(id -u)" -eq 0 ]; then apt='apt-get'; else apt='sudo apt-get'; fi
  line="$apt update && $apt install$packages${line:+ && $line}"
fi
printf 'make %s needs:\n%s' "$target" "$missing" >&2
[ -z "$line" ] || printf 'On Debian or Ubuntu, run this line, and then try again:\n  %s\n' "$line" >&2
exit 1
