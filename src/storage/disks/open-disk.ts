// Opens the store of one disk, after checking that the directory holds the store that the node expects.
//
// Invariants:
//   1. Nothing is written to a directory that lacks the expected store, unless the caller has decided that it
//      is a new disk.
//   2. An index is not mapped while the disk fails to read it, because a lookup could end the process.
//   3. A read error may pass, so it costs no shard: only an index with every row replaces an unreadable one.

import { isDeepStrictEqual } from 'node:util';
import { isDeviceError, isPredastoreError, messageOf } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { SpaceReserve } from '../data-directory/space-reserve.ts';
import { requireStartupSpace } from '../data-directory/startup-space.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { openLmdbTables } from '../segments/index/lmdb-tables.ts';
import { readAndRepairIndex, readIndex } from '../segments/index/read-index.ts';
import { rebuildIndex, type RebuildOptions } from '../segments/index/rebuild-index.ts';
import { openSegmentStore } from '../segments/segment-store.ts';
import type { DiskStore } from '../segments/shard-store.ts';
import type { SegmentStoreOptions } from '../segments/store-options.ts';
import type { DiskFiles } from './disk-files.ts';
import { storeIdAt } from './disk-probe.ts';
import { foreignOwner, readLabel, writeLabel, type DiskEntry, type DiskOwner } from './disk-records.ts';
import type { WriteAccess } from './write-access.ts';
import { trimClosedStore } from '../segments/trim-closed-store.ts';

export interface OpenPlan {
  readonly entry: DiskEntry;
  readonly owner: DiskOwner;
  /** Whether a store may be created in a directory that has none. */
  readonly isNew: boolean;
  readonly access: WriteAccess;
  /** A larger index is opened without a search for bad sectors. */
  readonly readBytesMax: number;
  /** Called before an index with a bad sector is rebuilt. */
  readonly onRebuild: (problem: string) => void;
  /** Ends that rebuild, during which the node may stop and start another one. */
  readonly signal: AbortSignal;
  readonly options: SegmentStoreOptions & Pick<Runtime, 'clock' | 'logger'> & { readonly files: DiskFiles };
}

export type OpenedDisk =
  | { readonly kind: 'writable'; readonly store: DiskStore; readonly reserve: SpaceReserve }
  | { readonly kind: 'read-only'; readonly store: DiskStore; readonly problem: string };

export type OpenOutcome =
  | OpenedDisk
  /** The disk is not there, or something else is in its place. */
  | { readonly kind: 'missing'; readonly problem: string }
  /** The store cannot be opened without writes, which the disk refuses, or without losing shards. */
  | { readonly kind: 'unusable'; readonly problem: string };

export async function openDisk(plan: OpenPlan): Promise<OpenOutcome> {
  const { files, directory } = plan.options;
  // The identity is taken first, so that an unmount during the checks below stops every later write.
  files.identity = await ifExists(files.identityOf(directory), ['ENOTDIR']);
  const problem = await whyMissing(plan);
  if (problem !== undefined) return { kind: 'missing', problem };
  const writeProblem = await plan.access.problem();
  const unreadable = await (writeProblem === undefined
    ? readAndRepairIndex(plan.options, plan.readBytesMax)
    : readIndex(files, directory, { bytesMax: plan.readBytesMax }));
  if (unreadable !== undefined)
    return writeProblem === undefined
      ? openWritable(plan, unreadable)
      : { kind: 'unusable', problem: `${unreadable}. ${writeProblem}` };
  if (writeProblem !== undefined) return openReadOnly(plan, writeProblem);
  try {
    return await openWritable(plan);
  } catch (error) {
    if (!isDeviceError(error)) throw error;
    return openReadOnly(plan, plan.access.suspend(error));
  }
}

async function openReadOnly({ isNew, options }: OpenPlan, problem: string): Promise<OpenOutcome> {
  if (isNew) return { kind: 'unusable', problem };
  try {
    return { kind: 'read-only', store: await openSegmentStore({ ...options, isReadOnly: true }), problem };
  } catch (error) {
    if (isDeviceError(error)) throw error;
    return { kind: 'unusable', problem: `${problem} Its shards cannot be read (${messageOf(error)}).` };
  }
}

async function openWritable(plan: OpenPlan, unreadable?: string): Promise<OpenOutcome> {
  const { files, directory, clock, logger } = plan.options;
  const reserve = new SpaceReserve({
    files,
    clock,
    logger,
    spaceAccounts: plan.options.accounts,
    directories: [directory],
  });
  await trimClosedStore(plan.options);
  await reserve.makeRoom();
  await requireStartupSpace(files, [directory]);
  // A new disk is labelled first, so that it can be added again if its creation is interrupted.
  if (plan.isNew) await label(plan);
  const problem = unreadable === undefined ? undefined : await replaceUnreadable(plan, unreadable);
  if (problem !== undefined) return { kind: 'unusable', problem };
  const store = await openOrRebuild(plan.options);
  await label(plan).catch((error: unknown) =>
    logger.warn('the label of a disk cannot be written', { reason: messageOf(error) }),
  );
  return { kind: 'writable', store, reserve };
}

async function whyMissing({ entry, owner, isNew, options }: OpenPlan): Promise<string | undefined> {
  const { files, directory } = options;
  const remedy = `Mount the disk, or run \`predastore disk replace ${entry.id} --node ${owner.node}\` if it is lost`;
  if (files.identity === undefined) return `${directory} does not exist. ${remedy}.`;
  const found = await storeIdAt(files, directory);
  if (found === undefined) return isNew ? undefined : `${directory} holds no store. ${remedy}.`;
  if (found === entry.store) return undefined;
  const theirs = await files.run(directory, () => readLabel(directory));
  // The cluster key can change. The encryption key still has to open a store that is seen for the first time.
  if (entry.store === undefined && (theirs === undefined || theirs.node === owner.node)) return undefined;
  const otherOwner = theirs && foreignOwner(theirs, owner);
  return `${directory} holds ${otherOwner === undefined ? 'another disk' : `a disk of ${otherOwner}`}. ${remedy}.`;
}

function label({ entry, owner, options: { files, directory } }: OpenPlan): Promise<void> {
  const wanted = { cluster: owner.cluster, node: owner.node, disk: entry.id };
  return files.run(directory, async () => {
    if (!isDeepStrictEqual(await readLabel(directory), wanted)) await writeLabel(directory, wanted);
  });
}

/**
 * If the index is missing, or the files were restored from different times, the index is first rebuilt from
 * the sidecars, because no operator may be near to do it.
 */
async function openOrRebuild(options: OpenPlan['options']): Promise<DiskStore> {
  try {
    return await openSegmentStore(options);
  } catch (error) {
    if (!isPredastoreError(error) || !['index-missing', 'store-rewound'].includes(error.code)) throw error;
    await rebuild(options, 'is missing or outdated', error.message);
    return openSegmentStore(options);
  }
}

/**
 * A rebuilt index replaces only one that still cannot be read. It lacks the shards whose sidecar rows are
 * damaged, and only the operator may give those up. Returns the problem and its remedy in that case.
 */
async function replaceUnreadable(plan: OpenPlan, cause: string): Promise<string | undefined> {
  const { entry, options, signal } = plan;
  plan.onRebuild(cause);
  let problem: string | undefined;
  const mayReplace = async (hasEveryRow: boolean): Promise<boolean> => {
    const unreadable = await readIndex(options.files, options.directory);
    if (unreadable === undefined) options.logger.warn('the index can be read again, and is kept');
    else if (!hasEveryRow)
      problem = `${unreadable}. The node keeps this index and tries it again, because a sidecar is damaged and a rebuilt index may lack shards. If the error persists, stop the node, run \`s3d rebuild-index --disk ${entry.id}\`, and start it.`;
    return unreadable !== undefined && hasEveryRow;
  };
  await rebuild({ ...options, mayReplace, signal }, 'cannot be read', cause);
  return problem;
}

async function rebuild(
  options: OpenPlan['options'] & Pick<RebuildOptions, 'mayReplace' | 'signal'>,
  state: string,
  cause: string,
): Promise<void> {
  const { logger } = options;
  logger.error(`the index of the shards ${state}: rebuilding it from the sidecars`, { cause });
  const report = await rebuildIndex({ openIndexTables: openLmdbTables, ...options });
  if (report.isDiscarded !== true) logger.warn('the index was rebuilt', { ...report });
}
