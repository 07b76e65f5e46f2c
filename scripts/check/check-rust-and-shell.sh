#!/usr/bin/env bash
# Lints the native core and the shell scripts. A tool that is not installed is skipped with a message.
set -euo pipefail
cd "$(dirname "$0")/../.."

# These scripts are older than the check.
unchecked='bench|clean|compile|fetch-test-clients|make-launchers|prepare-package|soak|start|stop|test-sanitized'
crate=(--manifest-path src/base/native/core/Cargo.toml)

has() {
  "$@" --version >/dev/null 2>&1 && return
  echo "Skipped $*: it is not installed." >&2
  return 1
}

if has cargo fmt; then cargo fmt "${crate[@]}" --check; fi
if has cargo clippy; then
  cargo clippy "${crate[@]}" --locked --quiet --target-dir .cache/native/target -- -D warnings
fi
if has shellcheck; then find scripts -name '*.sh' | grep -vE "/($unchecked)\.sh$" | xargs shellcheck; fi
