// `make client`: packs the TypeScript client of the compiled checkout.
//
// Usage: node dist/scripts/release/pack-client.js [DIRECTORY]
//   DIRECTORY  receives predastore-client-VERSION.tgz, and loses earlier versions; by default dist/client

import { rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { filesIn, runScript } from '../package/tools.ts';
import { buildClientPackage } from './client-package.ts';

await runScript('client', (work) => {
  const out = resolve(process.argv[2] ?? 'dist/client');
  const { file } = buildClientPackage(work, out);
  // The manual installs predastore-client-*.tgz, which must match one file.
  for (const name of filesIn(out))
    if (/^predastore-client-[^/]*\.tgz$/.test(name) && name !== basename(file)) rmSync(join(out, name));
  console.log(file);
});
