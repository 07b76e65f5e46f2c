// Damage to the view of one node. Its requests may fail, but get no wrong answer, and the node heals by itself
// or by the steps of "Damaged views" in docs/guide/recovery.md.

import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { undefinedOn } from '../../../../src/base/core/errors.ts';
import { DAY_MS } from '../../../../src/base/platform/clock.ts';
import { bytesOf, decodeGroup, latin1Of, rowsOf } from '../../../../src/metadata/rows/row-group.ts';
import { isViewCorruption } from '../../../../src/metadata/rows/view-rows.ts';
import { RECORD_TABLES, TABLES } from '../../../../src/metadata/rows/view-tables.ts';
import { FORMAT_9_FILE } from '../../../../src/metadata/rows/view-upgrade.ts';
import type { Context } from '../context.ts';
import { endOutages, OUTAGES } from '../faults.ts';
import { readTables } from '../os/files/lmdb-file.ts';
import { ACCOUNTS } from '../workload/world.ts';
import { viewOf } from './bad-sectors.ts';
import { send, start, stop, type Case } from './steps.ts';
import {
  flip,
  LMDB_MAGIC_AT,
  offsetsOf,
  withFileFaults,
  type FileFault,
  type TablePart,
} from './tampering.ts';

const OBJECT_TABLES = ['objects', 'markers', 'versions', 'uploads', 'parts', 'retained'];
const DERIVED_TABLES = TABLES.slice(RECORD_TABLES.length);
/** The view and its mirror have every change after these times. */
const WRITTEN_MS = 600;
const MIRRORED_MS = 3_000;
/** A node begins to erase an overdue key within this time. */
const ERASED_MS = 15_000;
const VIEW = /\/view-\d+\.lmdb$/;
const NEW_VIEW = /\/records\.fetching-\d+\.lmdb$/;
/** The reads hit the opening of the image, and then its chunks. */
const SENDER_FAULTS: readonly FileFault[] = [
  [VIEW, 'read'],
  ...Array<FileFault>(3).fill([VIEW, 'read', 3]),
  [/\/view\.sent\.lmdb$/, 'write'],
];
/** LMDB syncs a new file once, and twice for each table, before the first rows are written. */
const FIRST_ROWS_FAULT: FileFault = [NEW_VIEW, 'fdatasync', 1 + 2 * (TABLES.length + 1)];

/** These need another node, which sends its view. */
export const VIEW_CASES: Readonly<Record<string, Case>> = {
  'records are corrupt under load': (context) => damageUnderLoad(context, 'records'),
  'ranges of keys are corrupt under load': (context) =>
    damageUnderLoad(context, context.chance.pick(['values', 'pages'])),
  'the view of the sender is corrupt too': async (context) => {
    await context.site.time.sleep(WRITTEN_MS);
    const sender = peerOf(context);
    const groups = offsetsOf(sender, viewOf(sender), 'openUploads', 'values');
    // A node trusts no part of a view with several corrupt groups in one table (view-check.ts). Without a
    // third view, the cluster would then need a recovery instead of healing itself.
    flip(sender, viewOf(sender), context.site.hosts.length > 2 ? groups : groups.slice(0, 1));
    damage(context, ['notes'], 'values', 1);
    await context.site.statuses();
    await context.type('tasks', 'start', 'backups');
    await context.site.time.sleep(5_000);
    await requireHealing(context);
    await requireHealing(peerOf(context));
  },
  'the view is corrupt at a start': async (context) => {
    const { chance } = context;
    await stop(context);
    damage(context, TABLES, chance.pick(['records', 'pages', 'values', 'pages']), chance.pick([0.3, 1]));
    await withFailingTransfer(context, async () => {
      await start(context);
      await context.site.time.sleep(5_000);
    });
    await requireHealing(context);
  },
  'the view cannot be opened': async (context) => {
    await stop(context);
    if (context.chance.chance(0.7)) damage(context, ['state'], 'values', 1);
    else flip(context, viewOf(context), [LMDB_MAGIC_AT]);
    context.host.machine.files.writeFile(join(viewOf(context), '..', FORMAT_9_FILE), 'not a view');
    await withFileFaults(context, [FIRST_ROWS_FAULT], () => start(context));
  },
};

/** These need a single machine with a mirror. */
export const ONLY_VIEW_CASES: Readonly<Record<string, Case>> = {
  'derived tables are corrupt': async (context) => {
    await prepare(context);
    damage(context, DERIVED_TABLES, 'records', 1);
    await context.site.statuses();
    await send(context, 20, 'copies');
    await withFileFaults(context, [[NEW_VIEW, 'rename']], () => requireHealing(context));
  },
  'the erasure of a key meets corruption': async (context) => {
    const { site } = context;
    const account = ['--account', ACCOUNTS[0]];
    const alias = `erased-${Math.round(site.time.nowMs)}`;
    await site.insist('kms', 'add', '--alias', alias, ...account);
    await site.insist('kms', 'remove', `alias/${alias}`, '--days', '7', ...account);
    site.time.skippedMs += 8 * DAY_MS;
    await context.site.time.sleep(WRITTEN_MS);
    damage(context, ['openUploads'], 'values', 1);
    // A node otherwise looks for overdue keys only once an hour.
    await site.insist('kms', 'list', ...account);
    await site.time.sleep(ERASED_MS);
    await requireHealing(context);
  },
  'the only records are corrupt': async (context) => {
    const { site, host, clients, chance, operator } = context;
    await clients.do((workload) => workload.pause());
    await site.time.sleep(MIRRORED_MS);
    damage(context, OBJECT_TABLES, chance.pick(['values', 'records']), 1);
    await context.type('lost', 'list');
    for (const task of ['backups', 'repair', 'scrub']) await context.type('tasks', 'start', task);
    await site.time.sleep(MIRRORED_MS);
    await stop(context);
    // A start writes the mirror again, which must not spread the damage.
    host.start();
    await site.time.sleep(MIRRORED_MS);
    await stop(context);
    const { stdout: plan } = await site.require(host, 'recover');
    const flags = /--replace-view/.exec(plan) ?? [];
    await withFileFaults(context, [[VIEW, 'write']], () => site.run(host, 'recover', '--apply', ...flags));
    await operator.recovery.recover([host], { flags });
    await requireHealing(context);
  },
};

function peerOf(context: Context): Context {
  return { ...context, host: context.site.hosts.find((other) => other !== context.host)! };
}

function withFailingTransfer(context: Context, work: () => Promise<void>): Promise<void> {
  const faults = SENDER_FAULTS.filter(() => context.chance.chance(0.7));
  return withFileFaults(peerOf(context), faults, work);
}

function damage(context: Context, tables: readonly string[], part: TablePart, share: number): void {
  const offsets = tables.flatMap((table) => offsetsOf(context, viewOf(context), table, part));
  context.site.note(`${part} of ${tables.join(', ')} are damaged`);
  flip(
    context,
    viewOf(context),
    offsets.filter(() => context.chance.chance(share)),
  );
}

/** Snapshots, uploads and a quota give the damage more readers. */
async function prepare(context: Context): Promise<void> {
  await context.site.insist('bucket', 'quota', '--account', ACCOUNTS[0], '--size', '1T');
  await send(context, 25, 'snapshots', 'uploads');
}

async function damageUnderLoad(context: Context, part: TablePart): Promise<void> {
  const { site, host, chance } = context;
  await prepare(context);
  host.machine.lacksMemory = chance.chance(0.85);
  await send(context, 15, 'leased reads');
  await site.time.sleep(WRITTEN_MS);
  damage(
    context,
    chance.chance(0.7) ? OBJECT_TABLES : TABLES,
    part,
    part === 'values' ? 0.3 : chance.pick([0.5, 1, 1]),
  );
  await withFailingTransfer(context, async () => {
    const mixes = chance.shuffled(['snapshots', 'uploads', 'reads'] as const);
    await Promise.all([
      send(context, 25, ...mixes),
      context.type('tasks', 'start', chance.pick(['backups', 'repair'])),
    ]);
    if (chance.chance(0.3)) OUTAGES['the shard port is blocked']!(context);
    await site.time.sleep(5_000);
  });
  endOutages(context);
  host.machine.lacksMemory = false;
  await requireHealing(context);
}

/** A scrub verifies the view, so that the node also finds what no request has met. */
async function requireHealing(context: Context): Promise<void> {
  const { site, host, operator } = context;
  for (const one of site.hosts) operator.unscrubbed.add(one);
  await operator.settle();
  await site.until(`${host.name} has an intact view`, () => isIntact(context));
}

function isIntact(context: Context): boolean {
  const verify = (): boolean => {
    const tables = readTables(context.host.machine.files, viewOf(context))!;
    return TABLES.every((name) =>
      tables
        .get(name)!
        .flatMap(({ key, value }) => rowsOf(decodeGroup(crc32(name), latin1Of(key), value)))
        .every(([key, value, checksum]) => crc32(bytesOf(key + value), crc32(name)) === checksum),
    );
  };
  return undefinedOn(isViewCorruption, verify) === true;
}
