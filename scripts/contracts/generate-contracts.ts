// Writes what the source declares: schemas/ and subjects/ from its operations, and tables in docs/ from its settings and metrics.
// With --check it writes nothing and fails on drift.

import { readFile, writeFile } from 'node:fs/promises';
import { renderPublished } from './publish.ts';
import { renderPages } from '../docs/pages.ts';

async function main(checkOnly: boolean): Promise<number> {
  const stale: string[] = [];
  for (const [file, text] of [...(await renderPublished()), ...(await renderPages('.'))]) {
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
