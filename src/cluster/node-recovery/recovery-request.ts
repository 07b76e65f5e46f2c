// Reads and writes `recovery/` in a data directory, in which `predastore recover --apply` leaves its request
// for the next start (finish-recovery.ts), and the files that a rebuild on another node needs.
//
// Invariant: the request is written before anything else changes, and is marked as prepared last. A node does
// not start on a request that is not prepared.

import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { NatsNode } from '../../contracts/config/config.ts';
import { checked, count, fields, flag, is, list, text, type TypeOf } from '../../contracts/stored-fields.ts';
import { invalidConfig, messageOf } from '../../base/core/errors.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';

export const backupFields = fields({ takenMs: count, isChosen: flag }, {});
export const positionFields = fields({ stream: text, applied: count }, {});

const requestFields = fields(
  {
    v: is((value) => value === 1),
    writtenMs: count,
    isPrepared: flag,
    /** The operator has given up the views, and wants the metadata of a backup and the shards. */
    isRebuild: flag,
    completesUploads: flag,
    /** The nodes that are not waited for, for one day. */
    without: list(count),
    /** The cluster has other nodes, although the layout may not list them. */
    hasPeers: flag,
    /** The view is usable, but has corrupt parts. */
    isDamaged: flag,
    /** How often the start has moved the NATS store aside. */
    discards: count,
  },
  {
    /** Describes the file `backup`. */
    backup: backupFields,
    /** The furthest position that a disk which is not held has seen. */
    described: positionFields,
    /** The disks have writes from before this time that the view has forgotten, or never knew. */
    foreignUntilMs: count,
    /** The start has discarded an intact stream that ended with the best view. */
    isViewComplete: flag,
    /** The shards on `disks` have gone into the metadata that replaces `stream`. */
    scan: fields({ stream: text, mayHaveOrphans: flag, isExport: flag, disks: list(count) }, {}),
  },
);

export type RecoveryRequest = Omit<TypeOf<typeof requestFields>, 'v'>;

/** In the data directory. It says what the last recovery has taken from the shards. */
export const REPORT_FILE = 'rebuild-report.json';
const FILES = { request: 'request.json', backup: 'backup.copy', records: 'shards.records.gz' } as const;

export function recoveryDirectory({ path }: DataDirectory): string {
  return join(path, 'recovery');
}

export function recoveryFile(directory: DataDirectory, file: keyof typeof FILES): string {
  return join(recoveryDirectory(directory), FILES[file]);
}

/** A node that has nothing left needs no preparation: it takes everything from nodes that serve. */
export function requestForEmptyDirectory(nowMs: number): RecoveryRequest {
  return {
    ...{ writtenMs: Math.floor(nowMs), isPrepared: true, hasPeers: true, without: [], discards: 0 },
    ...{ isRebuild: false, completesUploads: false, isDamaged: false },
  };
}

export async function readRecoveryRequest(directory: DataDirectory): Promise<RecoveryRequest | undefined> {
  const file = recoveryFile(directory, 'request');
  const content = await ifExists(readFile(file, 'utf8'));
  try {
    return content === undefined ? undefined : checked(requestFields, JSON.parse(content), 'its content');
  } catch (error) {
    const remedy = 'Run `predastore recover --apply` again';
    throw invalidConfig(`${file} cannot be used: ${messageOf(error)}. ${remedy}.`, error);
  }
}

/** The request may come from an archive, and a node that was lost then may have returned since. */
export function excusedNodes(
  { writtenMs, without }: RecoveryRequest,
  nowMs: number,
): RecoveryRequest['without'] {
  return Math.abs(nowMs - writtenMs) < DAY_MS ? without : [];
}

/**
 * The metadata members that have to elect a leader together in a pending recovery. Undefined if the usual
 * routes apply. A minority must not elect one, because the other members could have their own.
 */
export async function awaitedMembers(
  directory: DataDirectory,
  members: readonly NatsNode[],
  nowMs: number,
): Promise<readonly NatsNode[] | undefined> {
  const request = await readRecoveryRequest(directory);
  if (request === undefined) return undefined;
  const excused = excusedNodes(request, nowMs);
  const left = members.filter(({ id }) => !excused.includes(id));
  if (left.length < members.length) return left.length > members.length / 2 ? left : undefined;
  // A recovery waits only for nodes with storage.
  return members.every(({ storage }) => storage !== undefined) ? members : undefined;
}

export async function writeRecoveryRequest(
  directory: DataDirectory,
  request: RecoveryRequest,
): Promise<void> {
  await systemFiles.mkdir(recoveryDirectory(directory));
  await systemFiles.syncDirectory(directory.path);
  const content = `${JSON.stringify({ v: 1, ...request })}\n`;
  await replaceFile(recoveryFile(directory, 'request'), content, PRIVATE_MODE);
}

/** Call it once the node has registered. The directory holds only copies. */
export async function endRecovery(directory: DataDirectory): Promise<void> {
  await rm(recoveryFile(directory, 'request'), { force: true });
  await rm(recoveryDirectory(directory), { recursive: true, force: true });
  await systemFiles.syncDirectory(directory.path);
}

/** Throws `invalid-config` if a recovery was interrupted. */
export async function requirePreparedRecovery(directory: DataDirectory): Promise<void> {
  if ((await readRecoveryRequest(directory))?.isPrepared !== false) return;
  const cause = `\`predastore recover --apply\` was interrupted in ${directory.path}`;
  throw invalidConfig(`${cause}. Run it again with the same options.`);
}
