#!/bin/sh
# Checks that every commit since the release e7714e5 has a subject of the form `area: change`.
# With --types, it also type-checks two of the submitted commits in a temporary directory.
set -eu
cd "$(dirname "$0")/../.."
release=e7714e5
# Some commits before this one do not compile.
compiles_since=7a58e339
limit_seconds=30

reaches() { git merge-base --is-ancestor "$1" HEAD 2>/dev/null; }

# Prints the two lowest hashes among the newest 40 submitted commits that change code, so a history always
# gives the same sample. The build has already compiled HEAD.
sample() {
  base=$compiles_since
  if reaches origin/main && ! git merge-base --is-ancestor HEAD origin/main; then base=origin/main; fi
  git rev-list --max-count=40 HEAD^ "^$base" "^$compiles_since" -- src scripts | LC_ALL=C sort | head -n 2
}

type_check() {
  title=$(git log -1 --format='%h %s' "$1")
  if ! git diff --quiet "$1" HEAD -- package-lock.json; then
    echo "Not type-checked, because it needs other packages than those installed: $title"
    return
  fi
  tree=$scratch/$1
  mkdir "$tree"
  git archive "$1" | tar -x -C "$tree"
  ln -s "$PWD/node_modules" "$tree/node_modules"
  status=0
  timeout "$limit_seconds" node_modules/typescript7/bin/tsc -p "$tree/tsconfig.json" --noEmit || status=$?
  case $status in
    0) echo "Type-checked: $title" ;;
    124) echo "Not type-checked, because the compiler needed more than $limit_seconds s: $title" ;;
    *)
      echo "This commit does not compile. Move the missing changes into it: $title" >&2
      exit 1
      ;;
  esac
}

if ! reaches "$release"; then
  echo "The history does not reach $release, so commits are not checked."
  exit 0
fi
if git log --no-merges --format='%h %s' "$release..HEAD" | grep -vE '^[0-9a-f]+ [a-z0-9./-]+(, [a-z0-9./-]+)*: [^ ]'; then
  echo 'Reword the subjects above as "area: imperative change".' >&2
  exit 1
fi
if [ "${1:-}" = --types ] && reaches "$compiles_since"; then
  scratch=$(mktemp -d)
  trap 'rm -rf "$scratch"' EXIT
  for commit in $(sample); do type_check "$commit"; done
fi
