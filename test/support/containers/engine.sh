# Stands in for `docker`, `kubectl` and `helm`, as far as docs/guide/recovery.md uses them. A
# container is a process in a mount namespace with its volumes at the paths of the image. $ENGINE/NAME has its
# variables in `env`, its volumes `data` and `big`, its `log`, and its `pid` while it runs. Each further
# argument must be exactly the expected one, so that a change of the page fails until this file follows.

# NAME COMMAND...; it replaces the calling shell.
enter() {
  local variables user=()
  mapfile -t variables <"$ENGINE/$1/env"
  [ "$(id -u)" = 0 ] || user=(--map-root-user)
  exec unshare --mount "${user[@]}" sh -ec '
    mount -t tmpfs tmpfs /var/lib; mount -t tmpfs tmpfs /mnt; mkdir /var/lib/predastore /mnt/big
    mount --bind "$0/data" /var/lib/predastore; mount --bind "$0/big" /mnt/big
    cd /var/lib/predastore; exec env -i "$@"' "$ENGINE/$1" "${variables[@]}" "${@:2}"
}

is_running() { [ -e "$ENGINE/$1/pid" ]; }

# NAME COMMAND...
launch() {
  ! is_running "$1" || return 0
  : >"$ENGINE/$1/log"
  (
    enter "$@" &
    echo $! >"$ENGINE/$1/pid"
    echo started >&3
    wait $! || true
    rm "$ENGINE/$1/pid"
  ) 3>"$ENGINE/$1/started" >>"$ENGINE/$1/log" 2>&1 </dev/null &
  until [ -s "$ENGINE/$1/started" ]; do sleep 0.1; done
  rm "$ENGINE/$1/started"
}

halt() {
  local name
  for name; do ! is_running "$name" || kill "$(cat "$ENGINE/$name/pid")" || true; done
  for name; do while is_running "$name"; do sleep 0.1; done; done
}

unexpected() {
  echo "the engine does not know: $*" >&2
  return 125
}

docker() {
  case "$*" in
  'stop predastore' | 'compose stop s3') halt container ;;
  'start predastore' | 'compose up --detach s3') launch container s3d ;;
  'exec predastore '*) is_running container && (enter container "${@:3}" </dev/null) ;;
  'compose exec -T s3 '*) is_running container && (enter container "${@:5}") ;;
  'compose run --rm -T --entrypoint env s3 '*) (enter container "${@:8}") ;;
  # Such a container has the variables of the image only.
  'run --rm -i --volumes-from predastore --network host --entrypoint env predastore '*)
    (enter container env -i $IMAGE_VARIABLES "${@:11}")
    ;;
  *) unexpected docker "$@" ;;
  esac
}

# It renders the real chart.
helm() {
  [ "${*:1:7}" = 'upgrade predastore config/helm/predastore -n storage -f my-values.yaml' ] ||
    unexpected helm "$@" || return
  HOME=$ENGINE KUBECONFIG=/dev/null command helm template predastore "$CHART" "${@:4}" >"$ENGINE/rendered.yaml"
}

# As the kubelet does, it runs the chart's container `hold`, and the node if that has ended.
create_pod() {
  local held script
  held=$(sed -n 's/^  HELD_PODS: "\(.*\)"$/\1/p' "$ENGINE/rendered.yaml")
  script=$(sed -n "s/^ *- '\(.*HELD_PODS.*\)'$/\1/p" "$ENGINE/rendered.yaml")
  launch "$1" env HELD_PODS="$held" POD_NAME="$1" sh -c "${script:?}; exec s3d"
}

is_held() { grep -q 'is held' "$ENGINE/$1/log"; }

kubectl() {
  local pod
  case "$*" in
  '-n storage delete pod '*)
    halt "${@:5}"
    for pod in "${@:5}"; do create_pod "$pod"; done
    ;;
  '-n storage logs '*' -c hold') cat "$ENGINE/$4/log" ;;
  '-n storage exec -i '*' -c hold -- '*) is_held "$5" && (enter "$5" "${@:9}") ;;
  "-n storage exec $4 -- "*) is_running "$4" && ! is_held "$4" && (enter "$4" "${@:6}" </dev/null) ;;
  *) unexpected kubectl "$@" ;;
  esac
}
