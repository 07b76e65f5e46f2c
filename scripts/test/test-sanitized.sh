#!/bin/sh
# Runs the tests that reach the native core on a build with AddressSanitizer, then puts the usual build back. Wants Rust nightly, gcc and glibc.
set -eu
cd "$(dirname "$0")/../.."
target=$(rustc +nightly --print host-tuple)
built=.cache/native/sanitized
RUSTFLAGS='-Zsanitizer=address -Zexternal-clangrt -Cdebug-assertions' CARGO_PROFILE_RELEASE_STRIP=false CARGO_PROFILE_RELEASE_LTO=off \
  cargo +nightly build --release --locked --quiet --manifest-path src/base/native/core/Cargo.toml --target "$target" --target-dir "$built"
node dist/scripts/build/build-native.js
trap 'node dist/scripts/build/build-native.js --cached 2>/dev/null' EXIT
library=$built/$target/release/libpredastore_core.so
# The loader verifies the checksum at the end of the binary.
{ cat "$library"; sha256sum <"$library" | head -c 64; } >"$library.node"
mv "$library.node" "dist/native/linux-$(node -p process.arch)-gnu.node"
# Node.js itself frees little when it ends.
sanitized() { LD_PRELOAD=$(gcc -print-file-name=libasan.so) ASAN_OPTIONS=detect_leaks=0 "$@"; }
# The twins would pass the tests, too.
sanitized node -e "import('./dist/src/base/native/addon.js').then(({ nativeCore }) => process.exit(nativeCore === null ? 1 : 0))"
sanitized npm test -- -w 1 --forceExit --testTimeout 300000 test/fuzz/native-core fuzzed-connections tls-front test/integration/net/transport test/integration/storage/shards \
  'platform/(md5|digests|files)' fragment erasure-code off-thread-md5 stripe-runs body-bypass
