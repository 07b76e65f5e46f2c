#!/bin/bash
# Compares the rate and the peak memory of `predastore import` with those of `rclone copy`.
#
#   AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=… scripts/bench/import.sh COUNT SOURCE_URL [CLUSTER]
#
# It fills the bucket import-COUNT of a running S3 store with COUNT objects of 1 KiB, unless that was done
# before. Each program then copies the bucket into a new local cluster (default: 3node): `import` with its
# defaults and `rclone` with 16 transfers, or both with PARALLEL objects at a time if that is set. The time of
# `import` includes its final comparison. "Peak" is the largest resident size, and "private" is the same
# without mapped files, such as the program and the journal.
set -euo pipefail

count=${1:?usage: import.sh COUNT SOURCE_URL [CLUSTER]}
source_url=${2:?usage: import.sh COUNT SOURCE_URL [CLUSTER]}
cluster=${3:-3node}
bucket=import-$count
predastore=$(cd "$(dirname "$0")/../../bin" && pwd)/predastore
scratch=$(mktemp -d)
export PREDA_DIR=$scratch/cluster
trap '"$predastore" dev clean "$cluster" > /dev/null 2>&1 || true; rm -rf "$scratch"' EXIT

unset AWS_CA_BUNDLE
export RCLONE_CONFIG=/dev/null RCLONE_TRANSFERS=${PARALLEL:-16} RCLONE_CHECKERS=${PARALLEL:-16}
export RCLONE_CONFIG_SOURCE_TYPE=s3 RCLONE_CONFIG_SOURCE_PROVIDER=Minio RCLONE_CONFIG_SOURCE_ENV_AUTH=true
export RCLONE_CONFIG_SOURCE_ENDPOINT=$source_url RCLONE_CONFIG_SOURCE_REGION=${AWS_REGION:-us-east-1}
export RCLONE_CONFIG_HERE_TYPE=s3 RCLONE_CONFIG_HERE_PROVIDER=Minio

fill_source() {
  rclone mkdir "source:$bucket"
  [[ $(rclone lsf -R --files-only --fast-list "source:$bucket" | wc -l) -eq $count ]] && return
  mkdir "$scratch/files"
  head -c "$((count * 1024))" /dev/urandom | split -b 1024 -d -a 8 - "$scratch/files/"
  rclone copy --no-check-dest --s3-no-head --s3-no-check-bucket "$scratch/files" "source:$bucket"
  rm -r "$scratch/files"
}

new_cluster() {
  "$predastore" dev clean "$cluster" > /dev/null 2>&1 || true
  "$predastore" dev up -w "$cluster" > /dev/null
}

# measure NAME COMMAND...
measure() {
  local name=$1 started=$EPOCHREALTIME peak_kib=0 private_kib=0 ticks=0 status stat pid
  "${@:2}" > "$scratch/output" 2>&1 &
  pid=$!
  while status=$(cat "/proc/$pid/status" 2> /dev/null) && [[ $status =~ VmHWM:[^0-9]+([0-9]+).*RssAnon:[^0-9]+([0-9]+) ]]; do
    peak_kib=${BASH_REMATCH[1]}
    private_kib=$((BASH_REMATCH[2] > private_kib ? BASH_REMATCH[2] : private_kib))
    read -ra stat 2> /dev/null < "/proc/$pid/stat" && ticks=$((stat[13] + stat[14]))
    sleep 0.1
  done
  wait "$pid" || { cat "$scratch/output" >&2; exit 1; }
  awk -v name="$name" -v count="$count" -v from="$started" -v to="$EPOCHREALTIME" -v peak="$peak_kib" \
    -v private="$private_kib" -v ticks="$ticks" -v hz="$(getconf CLK_TCK)" 'BEGIN {
      printf "%-14s %7.1f s %7.0f objects/s  CPU %6.1f s  peak %4.0f MiB  private %4.0f MiB\n",
      name, to - from, count / (to - from), ticks / hz, peak / 1024, private / 1024 }'
}

fill_source

new_cluster
(
  eval "$("$predastore" client-key "$scratch/client.nk" "$cluster")"
  import=("$predastore" import --from "$source_url" --bucket "$bucket" --state "$scratch/journal")
  [[ -z ${PARALLEL:-} ]] || import+=(--parallel "$PARALLEL")
  measure import "${import[@]}"
  measure 'import again' "${import[@]}"
)

new_cluster
eval "$(
  eval "$("$predastore" env "$cluster")"
  printf 'export RCLONE_CONFIG_HERE_%s=%q\n' ENDPOINT "$AWS_ENDPOINT_URL" REGION "$AWS_DEFAULT_REGION" \
    ACCESS_KEY_ID "$AWS_ACCESS_KEY_ID" SECRET_ACCESS_KEY "$AWS_SECRET_ACCESS_KEY"
)"
copy=(rclone copy --no-check-certificate "source:$bucket" "here:$bucket")
measure rclone "${copy[@]}"
measure 'rclone again' "${copy[@]}"
