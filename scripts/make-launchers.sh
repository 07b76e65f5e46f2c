#!/bin/sh
# make-launchers.sh [DIRECTORY]: makes s3d and predastore, which run what `npm run build` compiled; in bin/ unless told otherwise.
set -eu
root="$(cd "$(dirname "$0")/.." && pwd)"
directory="${1:-$root/bin}"
mkdir -p "$directory"
cp "$root/scripts/require-node.cjs" "$directory/"

# launcher NAME FLAGS [VARIABLE]
launcher() {
  cat > "$directory/$1" <<LAUNCHER
#!/bin/sh
here="\$(dirname "\$(readlink -f "\$0")")"
command -v node >/dev/null || { echo "$1: there is no Node.js on PATH. Install it, or add its directory to PATH." >&2; exit 127; }
${3:+export $3}
exec node $2 --require "\$here/require-node.cjs" "\$here/../dist/src/bin/$1.js" "\$@"
LAUNCHER
  chmod 755 "$directory/$1"
}

# NODE_PROCESS_FLAGS and NODE_POOL_THREADS of src/cli/local/local-cluster.ts, with the reasons.
launcher s3d --initial-old-space-size=256 'UV_THREADPOOL_SIZE="${UV_THREADPOOL_SIZE:-16}"'
launcher predastore ''
