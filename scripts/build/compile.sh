#!/bin/sh
# What `npm run build` does: compiles the programs, and the console with the types of browsers, to dist/.
set -eu
cd "$(dirname "$0")/../.."
# typescript7 compiles, in a quarter of the time; `typescript` is the older one whose API the checks and a test use.
tsc=node_modules/typescript7/bin/tsc
"$tsc" -p tsconfig.build.json
./scripts/build/record-commit.sh
node dist/scripts/build/bundle-opentelemetry.js
node dist/scripts/build/bundle-programs.js
"$tsc" -p src/tools/console
cp src/tools/console/*.html src/tools/console/*.css src/tools/console/*.svg dist/src/tools/console/
# The console imports these modules of @noble/hashes through the import map in index.html.
for file in sha2.js hmac.js utils.js _md.js _u64.js; do cp "node_modules/@noble/hashes/$file" dist/src/tools/console/; done
cp node_modules/@noble/hashes/LICENSE dist/src/tools/console/noble-hashes.LICENSE
