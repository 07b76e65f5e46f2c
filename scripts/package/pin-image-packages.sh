#!/usr/bin/env bash
# Rewrites image-packages.lock with the newest Debian packages of the image's tools and libraries, so that the
# image gets their security updates. Run it on Debian 12, whose libraries the other packages are built for.
#
# It asks the system's apt sources, and apt verifies their signatures. The system's own lists do not change.
set -euo pipefail
cd "$(dirname "$0")"
wanted=(base-files bash coreutils curl dash libstdc++6 tar util-linux)
if ! grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
  echo 'pin-image-packages.sh: run it on Debian 12, for example in a container.' >&2
  exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

private_apt() {
  apt-get -qq -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" -o APT::Sandbox::User= \
    -o "Dir::State=$work" -o "Dir::State::lists=$work/lists" -o Dir::State::status=/dev/null -o "Dir::Cache=$work" \
    -o "Dir::Etc::sourcelist=$work/sources.list" -o Dir::Etc::sourceparts=/dev/null \
    -o APT::Update::Error-Mode=any -o Acquire::ForceHash=SHA256 "$@"
}

mkdir -p "$work/lists/partial" "$work/archives/partial"
# shellcheck disable=SC2016 # apt expands these
apt-get indextargets -o APT::Get::IndexTargets::ReleaseInfo=false --format '$(REPO_URI) $(RELEASE)' |
  grep -E '/debian(-security)?/ bookworm(-updates|-security)?$' | sort -u |
  sed 's|.*|deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] & main|' >"$work/sources.list"
{
  echo '# Written by pin-image-packages.sh. The columns are architecture, SHA-256, archive and path.'
  # The archive of snapshots may lag behind the mirrors by some hours.
  echo "snapshot $(date -u -d tomorrow +%Y%m%dT000000Z)"
  for architecture in amd64 arm64; do
    private_apt update >&2
    mapfile -t names < <(private_apt install --simulate --no-install-recommends "${wanted[@]}" | awk '/^Inst /{print $2}')
    # Apart from the tools, the image takes only libraries and their licences.
    mapfile -t names < <(printf '%s\n' "${names[@]}" | grep -E '^(lib|zlib|gcc-)')
    (cd "$work" && private_apt download --print-uris "${wanted[@]}" "${names[@]}") |
      sed -E "s|^'.*/(debian(-security)?)/(pool/[^']*)' .* SHA256:(.*)|$architecture \4 \1 \3|; s/%2b/+/g; s/%7e/~/g" |
      LC_ALL=C sort -u -k 4
  done
} >"$work/lock"
cp "$work/lock" image-packages.lock
