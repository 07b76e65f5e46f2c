#!/bin/sh
# Writes the commit of this source tree to dist/src/commit.txt, which every package includes.
#
# The commit comes from PREDASTORE_COMMIT, from git, or from the line that `git archive` fills in. A tree that
# has none of them gets an empty file, and its programs report an unknown commit.
set -eu
cd "$(dirname "$0")/../.."
# shellcheck disable=SC2016
archived='$Format:%H$'
commit=${PREDASTORE_COMMIT:-}
if [ -z "$commit" ] && [ -e .git ] && command -v git >/dev/null && head=$(git rev-parse --verify --quiet HEAD); then
  commit=$(printf %.7s "$head")
  git --no-optional-locks diff --quiet HEAD || commit=$commit-dirty
fi
if [ -z "$commit" ] && [ ${#archived} -ge 40 ]; then commit=$(printf %.7s "$archived"); fi
printf '%.64s\n' "$commit" >dist/src/commit.txt
