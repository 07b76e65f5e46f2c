// Whenever an import from a source at rest exits with 0, both stores are equal, apart from what it lists.
//
// Each seed draws changes at the source, errors, interruptions, and growth and recoveries of this cluster,
// between and during the runs. FUZZ_SEED is the first seed, and IMPORT_HISTORIES their number.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, jest, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { absent } from '../../../../src/tools/cli/store/import/failures.ts';
import { Journal } from '../../../../src/tools/cli/store/import/journal.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { SYSTEM_ACCOUNT } from '../../../support/source-model.ts';
import {
  ACCOUNTS,
  contentsAtSource,
  contentsHere,
  damage,
  folder,
  metadata,
  nats,
  objectStore,
  run,
  sessions,
  source,
  startSource,
  storeOf,
  useImportBench,
} from '../../../support/import-bench.ts';

const FIRST_SEED = Number(process.env['FUZZ_SEED'] || 1);
const SEEDS = Array.from(
  { length: Number(process.env['IMPORT_HISTORIES'] ?? 4) },
  (_, at) => FIRST_SEED + at,
);
const ROUNDS = 8;
const KEYS = ['map', 'vol/config', 'vol/marker'];
const SETTINGS = { policy: 'Policy', lifecycle: 'Lifecycle' };
const RULES = `<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter>
<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>`;

useImportBench();

/** Returns a function that takes this cluster back to the present. The bench never deletes shards. */
function backUp() {
  const tables = [metadata.held, metadata.archive, metadata.heldBuckets];
  const copies = tables.map((table) => [...table]);
  return () => {
    for (const [at, table] of tables.entries()) {
      table.clear();
      for (const [name, record] of copies[at]) table.set(name, record);
    }
    sessions.metadataEpoch += 'x';
  };
}

function addBucket(chance) {
  const name = `bucket-${source.buckets.size}`;
  const { isMinio } = source;
  const Statement = {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::${name}/*`,
  };
  source.buckets.set(name, {
    account: isMinio || source.buckets.size === 0 ? SYSTEM_ACCOUNT : chance.pick(ACCOUNTS),
    isVersioned: isMinio && chance.chance(0.3),
    settings: { policy: JSON.stringify({ Version: '2012-10-17', Statement: [Statement] }), lifecycle: RULES },
    objects: new Map(),
  });
  for (const key of KEYS) source.write(name, key, 'aaaa', 'text/x-a');
}

/** All bodies have the same size, and an object may return to an earlier one. */
function changeSource(chance) {
  const [name, key] = [chance.pick([...source.buckets.keys()]), chance.pick(KEYS)];
  const { objects } = source.buckets.get(name);
  const kind = chance.integer(0, 9);
  if (kind === 0 && source.buckets.size < 3) addBucket(chance);
  else if (kind === 1 && objects.get(key)?.length > 1) objects.get(key).splice(chance.integer(0, 1), 1);
  else if (kind <= 3) source.write(name, key, undefined);
  else source.write(name, key, chance.pick(['aaaa', 'bbbb', 'cccc']), chance.pick(['text/x-a', 'text/x-b']));
}

/** Returns whether the exit code counts: the source stays at rest, and the process is not killed. */
function disturb(chance) {
  const kind = chance.pick(['none', 'none', 'error', 'error', 'interruption', 'kill', 'writes']);
  const failing = chance.pick(KEYS);
  const error = chance.pick([
    [404, 'NoSuchKey'],
    [403, 'AccessDenied'],
    [500, 'InternalError'],
  ]);
  let requestsLeft = chance.integer(2, source.isMinio ? 40 : 25);
  const during = chance.fork('during');
  source.onRequest = (key) => {
    if (kind === 'error' && key === failing) return error;
    if (kind === 'writes' && during.chance(0.15)) changeSource(during);
    requestsLeft -= 1;
    return requestsLeft < 0 && ['interruption', 'kill'].includes(kind) ? [403, 'ExpiredToken'] : undefined;
  };
  // A process that is killed loses the last entries of its journal.
  if (kind === 'kill')
    for (const method of ['note', 'noteVersion']) jest.spyOn(Journal.prototype, method).mockResolvedValue();
  return kind !== 'writes' && kind !== 'kill';
}

function settingHere(Bucket, name) {
  const method = name === 'policy' ? 'getBucketPolicy' : 'getBucketLifecycleConfiguration';
  return storeOf(Bucket)[method]({ Bucket }).catch(absent);
}

async function expectEqual(ran, flags) {
  const versionsIn = (lines) => lines.filter((line) => !line.startsWith('current')).length;
  let surplus = 0;
  for (const [name, { account }] of source.buckets) {
    const isHere = (await storeOf(name).headBucket({ Bucket: name }).catch(absent)) !== undefined;
    // Nothing tells the import of this account.
    if (account === ACCOUNTS[2] && !flags.includes('--accounts') && !isHere) continue;
    if (ran.LeftOut?.includes(name)) continue;
    const [here, there] = [await contentsHere(name), contentsAtSource(name)];
    expect({ name, here }).toEqual({
      name,
      here: flags.includes('--delete') ? there : expect.arrayContaining(there),
    });
    surplus += versionsIn(here) - versionsIn(there);
    for (const setting of source.isMinio ? Object.keys(SETTINGS) : [])
      if ((await settingHere(name, setting)) === undefined)
        expect(ran.SettingsKept).toContainEqual({ Bucket: name, Setting: setting });
  }
  expect(surplus).toBe(ran.LeftHere + (ran.OnlyHere ?? 0));
}

/** Returns the newest backup. A restore also undoes the deletions of settings. */
function backUpOrRestore(chance, backup, deletedHere) {
  if (backup === undefined || chance.chance(0.75))
    return chance.chance(0.4) ? { restore: backUp(), deletedHere: [...deletedHere] } : backup;
  backup.restore();
  deletedHere.splice(0, Infinity, ...backup.deletedHere);
  return backup;
}

function drawFlags(chance) {
  return [
    ...(chance.chance(0.7) ? ['--delete'] : []),
    ...(!source.isMinio && chance.chance(0.5) ? ['--accounts', ACCOUNTS[2]] : []),
  ];
}

/** The remedies that the import names lead to exit code 0. */
async function expectCompletion(servers) {
  const flags = ['--delete', '--overwrite', ...(source.isMinio ? [] : ['--accounts', ACCOUNTS.join()])];
  let last = await run(servers, flags);
  for (const { Bucket, Key, VersionId, Accept } of last.left)
    if (Accept?.endsWith(':only-here'))
      await storeOf(Bucket).deleteObject({ Bucket, Key, ...(VersionId && { VersionId }) });
  if (last.code !== 0) last = await run(servers, flags);
  expect(last).toMatchObject({ code: 0, left: [] });
  await expectEqual(last, flags);
}

test.each(SEEDS)('the history of seed %i', async (seed) => {
  const chance = new SeededChance(seed);
  await startSource(seed % 2 === 0, chance.pick([5000, 3_600_000]));
  addBucket(chance);
  // A cluster that grows has more addresses, and may lose its first one.
  const spellings = [nats.urls[0], nats.urls[0].replace('nats://', ''), `${nats.urls[0]}/`];
  let servers = spellings.slice(0, 1);
  const deletedHere = [];
  const recoveries = chance.fork('recoveries');
  let backup;
  for (let round = 0; round < ROUNDS; round += 1) {
    for (let count = chance.integer(1, 4); count > 0; count -= 1) changeSource(chance);
    if (chance.chance(0.25)) servers = spellings.slice(chance.integer(0, 1), chance.integer(2, 3));
    backup = backUpOrRestore(recoveries, backup, deletedHere);
    const flags = drawFlags(chance);
    const counts = disturb(chance);
    const ran = await run(servers, flags);
    if (counts && ran.code === 0) await expectEqual(ran, flags);
    for (const setting of deletedHere) expect(await settingHere(...setting)).toBeUndefined();
    const [Bucket, setting] = [chance.pick([...source.buckets.keys()]), chance.pick(Object.keys(SETTINGS))];
    if (chance.chance(0.3) && ran.code === 0 && (await settingHere(Bucket, setting)) !== undefined) {
      await storeOf(Bucket)[`deleteBucket${SETTINGS[setting]}`]({ Bucket });
      deletedHere.push([Bucket, setting]);
    }
  }
  await expectCompletion(servers);
});

/** The id, ETag and time of each version here, by a name that begins with its bucket and key. */
async function versionsHere() {
  const all = {};
  for (const Bucket of source.buckets.keys()) {
    const { Versions = [], DeleteMarkers = [] } =
      (await storeOf(Bucket).listObjectVersions({ Bucket }).catch(absent)) ?? {};
    for (const { Key, VersionId, ETag, LastModified } of [...Versions, ...DeleteMarkers])
      all[`${Bucket}/${Key} ${VersionId}`] = `${ETag} ${LastModified}`;
  }
  return all;
}

test.each(SEEDS)('--dry-run changes nothing, and lists what the run does, with seed %i', async (seed) => {
  const chance = new SeededChance(seed);
  await startSource(seed % 2 === 0, 5000);
  addBucket({ chance: () => seed % 4 === 0 });
  for (let round = 0; round < 5; round += 1) {
    for (let count = 0; count < 4; count += 1) changeSource(chance);
    const flags = round === 2 ? [] : ['--delete'];
    const before = await versionsHere();
    const { code, planned } = await run(nats.urls, [...flags, '--dry-run']);
    expect([code, await versionsHere()]).toEqual([0, before]);
    if (round === 0) expect(await readdir(folder)).toEqual(['go.toml']);
    await run(nats.urls, flags);
    const after = await versionsHere();
    const keysOf = (one, isChanged) =>
      Object.keys(one)
        .filter(isChanged)
        .map((name) => name.split(' ')[0])
        .sort();
    const listed = (action) =>
      planned
        .filter(({ Action }) => Action === action)
        .map(({ Bucket, Key }) => `${Bucket}/${Key}`)
        .sort();
    expect(listed('copy')).toEqual(keysOf(after, (name) => !(name in before)));
    expect(listed('remove')).toEqual(keysOf(before, (name) => !(name in after)));
    const replaced = keysOf(before, (name) => name in after && after[name] !== before[name]);
    expect(listed('replace')).toEqual(expect.arrayContaining(replaced));
  }
});

describe.each([
  ['objects', false, []],
  ['versions', true, []],
  ['null versions', 'later', []],
  ['objects of a versioned source', true, ['--objects-only']],
])('when this cluster cannot read its %s', (_title, versioning, flags) => {
  const again = (...more) => run(nats.urls, ['--delete', ...flags, ...more]);
  const writes = () =>
    [...metadata.held.values(), ...metadata.archive.values()].map(({ record }) => record.blobs[0].write);
  const damageAll = (fault) => writes().forEach((write) => damage.faults.set(write, fault));
  const unreadable = () => writes().filter((write) => damage.faults.has(write));
  let count;

  beforeEach(async () => {
    await startSource(true, 5000);
    addBucket({ chance: () => versioning === true });
    source.write('bucket-0', 'map', 'bbbb', 'text/x-a');
    await again();
    const bucket = source.buckets.get('bucket-0');
    bucket.isVersioned = versioning !== false;
    if (versioning === 'later') for (const [version] of bucket.objects.values()) version.id = 'null';
    expect(await again()).toMatchObject({ code: 0 });
    count = writes().length;
  });

  test.each(['with', 'without'])(
    'a run %s the journal copies the lost ones again, as its dry run says',
    async (journal) => {
      damageAll('lost');
      const state = journal === 'with' ? [] : ['--state', join(folder, 'new')];
      const { planned } = await again(...state, '--dry-run');
      expect(planned.map(({ Action }) => Action)).toEqual(Array(count).fill('replace'));
      const ran = await again(...state);
      expect([ran, unreadable(), writes().length]).toMatchObject([{ code: 0, Copied: count }, [], count]);
      expect(await again(...state)).toMatchObject({ code: 0, Copied: 0 });
    },
  );

  test('a run gives up no partly readable copy if it cannot write the new one', async () => {
    damageAll('partly-lost');
    jest.spyOn(objectStore, 'put').mockRejectedValue(new S3Error('InvalidRequest'));
    expect([await again(), unreadable().length]).toMatchObject([{ code: 1 }, count]);
  });

  test('the last run finds a loss that the nodes have not counted', async () => {
    damageAll('lost');
    damage.isCounted = false;
    expect([await again('--recheck-tags'), unreadable()]).toMatchObject([{ code: 0 }, []]);
  });

  test('a run fails, and replaces nothing, while a node may still have them', async () => {
    damageAll('unavailable');
    expect(await again()).toMatchObject({ code: 1, Copied: 0, Comparison: [{ Differences: count }] });
  });

  test('a run fails if they are lost after it has passed them', async () => {
    jest.spyOn(damage.reports, 'ofBucket').mockImplementationOnce(async () => (damageAll('lost'), 'none'));
    expect(await again()).toMatchObject({ code: 1, Comparison: [{ Differences: count }] });
  });

  test('a run says so if the nodes do not tell', async () => {
    jest.spyOn(damage.reports, 'ofBucket').mockRejectedValue(new S3Error('AccessDenied'));
    expect((await again()).NotChecked).toContain('losses');
  });
});

test('a discard does not count as a recovery', async () => {
  await startSource(true, 5000);
  addBucket({ chance: () => false });
  await run(nats.urls, []);
  await storeOf('bucket-0').deleteBucketPolicy({ Bucket: 'bucket-0' });
  jest.spyOn(damage.reports, 'lastDiscardOf').mockReturnValue('1');
  expect(await run(nats.urls, [])).toMatchObject({ code: 0, left: [] });
});

describe('after a recovery of this cluster', () => {
  const Bucket = 'bucket-0';
  const again = (...flags) => run(nats.urls, ['--delete', ...flags]);
  const settingsHere = () => Promise.all(Object.keys(SETTINGS).map((name) => settingHere(Bucket, name)));
  let restore;
  let atSource;

  beforeEach(async () => {
    await startSource(true, 5000);
    addBucket({ chance: () => false });
    atSource = source.buckets.get(Bucket);
    expect(await again()).toMatchObject({ code: 0 });
    restore = backUp();
  });

  test('the settings that the source has removed since the backup are removed again', async () => {
    atSource.settings = {};
    expect(await again()).toMatchObject({ code: 0 });
    for (const _time of ['once', 'twice']) {
      restore();
      expect(await again()).toMatchObject({ code: 0, left: [] });
      expect(await settingsHere()).toEqual([undefined, undefined]);
    }
  });

  test('no object is copied under a policy that has returned, even with --objects-only', async () => {
    atSource.settings = {};
    await again();
    restore();
    source.write(Bucket, 'salaries', 'aaaa', 'text/x-a');
    expect(await again('--objects-only')).toMatchObject({ code: 1 });
    expect(await storeOf(Bucket).headObject({ Bucket, Key: 'salaries' }).catch(absent)).toBeUndefined();
  });

  test.each([
    ['--accept', `${Bucket}:access`],
    ['--overwrite', '--quiet'],
  ])('a public policy that no import wrote is listed, until %s settles it', async (...flags) => {
    const Policy = atSource.settings.policy.replace('/*', '/own/*');
    await storeOf(Bucket).putBucketPolicy({ Bucket, Policy });
    backUp()();
    delete atSource.settings.policy;
    expect(await again()).toMatchObject({ code: 1, left: [{ Accept: `${Bucket}:access` }] });
    expect(await again(...flags)).toMatchObject({ code: 0 });
    expect(await settingHere(Bucket, 'policy')).toEqual(flags[0] === '--accept' ? { Policy } : undefined);
  });

  test('a setting that is missing is listed, and not written, because a user may have deleted it', async () => {
    await storeOf(Bucket).deleteBucketPolicy({ Bucket });
    backUp()();
    expect(await again()).toMatchObject({ code: 1, left: [{ Accept: `${Bucket}:policy` }] });
    expect(await settingHere(Bucket, 'policy')).toBeUndefined();
  });

  test('an earlier copy with the same bytes gets the properties of the source again', async () => {
    source.write(Bucket, 'map', 'aaaa', 'text/x-b');
    await again();
    restore();
    const ran = await again();
    expect(ran).toMatchObject({ code: 0 });
    await expectEqual(ran, ['--delete']);
  });
});
