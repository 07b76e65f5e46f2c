#!/bin/sh
# Checks that every commit since the release e7714e5 has a subject of the form `area: change`.
set -eu
cd "$(dirname "$0")/.."
release=e7714e5
if ! git merge-base --is-ancestor "$release" HEAD 2>/dev/null; then
  echo "The history does not reach $release, so commit subjects are not checked."
  exit 0
fi
if git log --no-merges --format='%h %s' "$release..HEAD" | grep -vE '^[0-9a-f]+ [a-z0-9./-]+(, [a-z0-9./-]+)*: [^ ]'; then
  echo 'Reword the subjects above as "area: imperative change".' >&2
  exit 1
fi
