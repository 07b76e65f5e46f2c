// Writes what the source declares: schemas/, subjects/ and the Go client's types from its operations, tables
// in docs/ from its settings and metrics, and the project's address from package.json. With --check it writes
// nothing and fails on drift.

import { readFile, writeFile } from 'node:fs/promises';
import { renderGoClient } from './go-client.ts';
import { renderPublished } from './publish.ts';
import { renderPages } from '../docs/pages.ts';
import { renderAddressFiles } from '../release/address.ts';

async function main(checkOnly: boolean): Promise<number> {
  const stale: string[] = [];
  const files = [
    ...(await renderPublished()),
    ...renderGoClient(),
    ...(await renderPages('.')),
    ...renderAddressFiles('.'),
  ];
  for (const [file, text] of files) {
    const present = await readFile(file, 'utf8').catch(() => '');
    if (present === text) continue;
    stale.push(file);
    if (!checkOnly) await writeFile(file, text);
  }
  if (stale.length === 0) return 0;
  console.log(`${checkOnly ? 'out of date (npm run generate)' : 'written'}: ${stale.join(', ')}`);
  return checkOnly ? 1 : 0;
}

process.exitCode = await main(process.argv.includes('--check'));
