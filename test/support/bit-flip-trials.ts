// Flips one bit in a copy of a data directory, uses the copy, and reports what happened. It runs as a child process, because a damaged
// LMDB file can crash the process that reads it.
//
// Arguments: the directory to copy (with a manifest.json), a scratch directory, the first seed, the seed after the last.
// Each trial prints one line of JSON before it begins and one when it has ended.

import { createHash } from 'node:crypto';
import { cpSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { isPredastoreError } from '../../src/base/core/errors.ts';
import { systemFiles } from '../../src/base/platform/files.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { openLmdbTables } from '../../src/storage/segments/index/lmdb-tables.ts';
import { rebuildIndex } from '../../src/storage/segments/index/rebuild-index.ts';
import { Chance } from '../simulation/chance.ts';
import { load, openStore } from './segment-stores.ts';

const [template, scratch, first, end] = process.argv.slice(2);
const manifest = JSON.parse(readFileSync(join(template, 'manifest.json'), 'utf8'));
const masterKey = Buffer.from(manifest.masterKey, 'hex');
const files = readdirSync(template, { recursive: true })
  .filter((name) => name !== 'manifest.json' && statSync(join(template, name)).isFile())
  .sort();
const INDEX = 'index/data.mdb';
/** From best to worst. */
const OUTCOMES = ['correct', 'error', 'absent', 'wrong'];

function flip(directory, seed) {
  const chance = new Chance(seed);
  // The index has the most structure and the fewest checksums.
  const file = chance.flip(0.3) ? INDEX : chance.pick(files);
  const bytes = readFileSync(join(directory, file));
  let at = chance.below(bytes.length);
  // Much of each file is unused, so most trials aim at bytes in use.
  const isUnused = () => bytes.subarray(at, at + 8).every((byte) => byte === 0);
  if (chance.flip(0.8)) while (isUnused()) at = chance.below(bytes.length);
  const bit = chance.below(8);
  bytes[at] ^= 1 << bit;
  writeFileSync(join(directory, file), bytes);
  return { file, at, bit };
}

async function outcomeOf(shards, { writeId, index, sha256, record }) {
  try {
    const bytes = await load(shards, { writeId, index });
    if (bytes === undefined) return 'absent';
    if (createHash('sha256').update(bytes).digest('hex') !== sha256) return 'wrong';
    return Buffer.from(await shards.record({ writeId, index })).toString() === record ? 'correct' : 'wrong';
  } catch (error) {
    if (isPredastoreError(error)) return 'error';
    throw error;
  }
}

/** The outcome for each shard, the worse one of before and after a compaction; `undefined` when the store refuses to open. */
async function use(directory) {
  const shards = await openStore(directory, { masterKey }).catch(() => undefined);
  if (shards === undefined) return undefined;
  const readAll = () => Promise.all(manifest.shards.map((shard) => outcomeOf(shards, shard)));
  const before = await readAll();
  await shards.compact();
  const after = await readAll();
  await shards.close();
  return before.map((outcome, at) => worstOf([outcome, after[at]]));
}

function worstOf(outcomes) {
  return OUTCOMES.findLast((outcome) => outcomes.includes(outcome));
}

const harmedIn = (outcomes) => outcomes?.filter((outcome) => outcome !== 'correct').length;

for (let seed = Number(first); seed < Number(end); seed += 1) {
  const directory = join(scratch, String(seed));
  cpSync(template, directory, { recursive: true });
  const trial = { seed, ...flip(directory, seed) };
  writeSync(1, `${JSON.stringify(trial)}\n`);
  const outcomes = await use(directory);
  let lost = harmedIn(outcomes) ?? 0;
  if (trial.file === INDEX && harmedIn(outcomes) !== 0) {
    await rebuildIndex({
      directory,
      masterKey,
      files: systemFiles,
      openIndexTables: openLmdbTables,
      logger: silentLogger,
    });
    lost = harmedIn(await use(directory)) ?? manifest.shards.length;
  }
  const outcome = outcomes === undefined ? 'refused' : worstOf(outcomes);
  writeSync(1, `${JSON.stringify({ ...trial, outcome, lost })}\n`);
  rmSync(directory, { recursive: true });
}
