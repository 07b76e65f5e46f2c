// Builds the manual into a static site with search, in dist/site, and checks every link of the result.
//
// Usage: node dist/scripts/docs/build-site.js [--check]
// With --check, it never compiles mdBook, and is skipped with a message if mdBook cannot be downloaded.

import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { writeBook } from './site/book.ts';
import { linkFaults } from './site/link-faults.ts';
import { findMdbook, MDBOOK_MISSING } from './site/mdbook.ts';

const BOOK = '.cache/site-sources';
const SITE = 'dist/site';

/** Resolves with the faults of the site. */
async function buildSite(mdbook: string): Promise<string[]> {
  for (const directory of [BOOK, SITE]) rmSync(directory, { recursive: true, force: true });
  const faults = await writeBook('.', BOOK);
  const { error, status, stderr } = spawnSync(mdbook, ['build', BOOK, '--dest-dir', resolve(SITE)], {
    encoding: 'utf8',
    env: { ...process.env, MDBOOK_LOG: 'warn' },
  });
  if (error !== undefined) throw error;
  if (status !== 0) return [`mdBook failed: ${stderr}`];
  const warnings = stderr === '' ? [] : [`mdBook warned: ${stderr}`];
  return [...faults, ...warnings, ...linkFaults(SITE)];
}

const isCheck = process.argv.includes('--check');
const mdbook = findMdbook({ mayCompile: !isCheck });
if (mdbook === undefined) {
  process.stderr.write(`${isCheck ? 'Skipped the site of the manual. ' : ''}${MDBOOK_MISSING}\n`);
  process.exitCode = isCheck ? 0 : 1;
} else {
  const faults = await buildSite(mdbook);
  for (const fault of faults) process.stderr.write(`${fault}\n`);
  if (faults.length > 0) process.exitCode = 1;
  else if (!isCheck) console.log(`Open ${SITE}/index.html, or serve ${SITE} with any web server.`);
}
