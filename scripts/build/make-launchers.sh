#!/bin/sh
# make-launchers.sh [DIRECTORY]: makes s3d and predastore, which run what `npm run build` compiled; in bin/ unless told otherwise.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
directory="${1:-$root/bin}"
mkdir -p "$directory"
cp "$root/scripts/build/require-node.cjs" "$directory/"

# launcher NAME FILE FLAGS [PREPARATION]
# Node.js 24 fails to preload a file in a directory that the user cannot enter, so its version is not checked there.
launcher() {
  cat > "$directory/$1" <<LAUNCHER
#!/bin/sh
here="\$(dirname "\$(readlink -f "\$0")")"
command -v node >/dev/null || { echo "$1: there is no Node.js on PATH. Install it, or add its directory to PATH." >&2; exit 127; }
${4:-}
set -- "\$here/../dist/src/bin/$2" "\$@"
[ ! -x "\$PWD" ] || set -- --require "\$here/require-node.cjs" "\$@"
exec node $3 "\$@"
LAUNCHER
  chmod 755 "$directory/$1"
}

# The reasons are in src/base/platform/process-flags.ts, and at NODE_POOL_THREADS in
# src/tools/cli/local/local-cluster.ts.
launcher s3d s3d.cjs \
  '--initial-old-space-size=128 --heap-growing-percent=100 $young --no-memory-reducer' \
  'export UV_THREADPOOL_SIZE="${UV_THREADPOOL_SIZE:-16}"
case "${NODE_OPTIONS:-}" in
  *max?semi?space?size* | *max?heap?size*) young= ;;
  *) young=--max-semi-space-size=16 ;;
esac'
# Without this flag Node.js parses its own 150 CA certificates for the first TLS connection, even if that names
# another CA, which takes 0.08 s. The command loads them itself where it needs them. Node.js refuses the flag
# beside --use-bundled-ca, so it is left out if NODE_OPTIONS is set.
launcher predastore predastore.cjs '$([ -n "${NODE_OPTIONS:-}" ] || echo --use-openssl-ca)'
