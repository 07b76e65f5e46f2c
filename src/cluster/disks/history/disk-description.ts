// Reads and writes `description.json`, in which a disk says whose it is, which metadata its shards were
// written under, and what else of the data directory a recovery needs.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { clusterFields, type ClusterRecord } from '../../../contracts/cluster-record.ts';
import { earlierVersionFields } from '../../../contracts/cluster-version.ts';
import { count, fields, flag, is, text, type Check, type TypeOf } from '../../../contracts/stored-fields.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import type { Files } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import type { Random } from '../../../base/platform/random.ts';
import { DiskCipher } from '../../../storage/disks/disk-cipher.ts';
import { isDiskList, parseRecord, recordText, type DiskList } from '../../../storage/disks/disk-records.ts';
import { replaceOnDisk } from '../../../storage/disks/replace-on-disk.ts';

export const DESCRIPTION_FILE = 'description.json';
/** A description is written within this time of a change of the view. */
export const DESCRIPTION_DELAY_MS = 5_000;
const NODE_KEY_CONTEXT = Buffer.from('node.key');

const disks: Check<DiskList> = is(isDiskList);
const layout: Check<ClusterRecord> = is((value) => clusterFields(value) === undefined);
const time: Check<number> = is(Number.isFinite);

const DESCRIPTION = fields(
  {
    /** The fingerprint of the cluster key, as in the label. */
    cluster: text,
    node: count,
    disk: count,
    writtenMs: time,
    /** The identity of the metadata stream, and the last message of it that the node had applied. */
    stream: text,
    position: count,
    disks,
    dataDirectory: text,
    /** Whether the cluster key is that of `[iam]`. */
    usesIamKey: flag,
    /** The content of `node.key`, encrypted, in base64. */
    nodeKey: text,
  },
  {
    /** When the stream stored the message at `position`. Another history of the stream has another time. */
    positionMs: time,
    /** Absent while the cluster has no record. */
    layout,
    /** Where `nats` and `view` are, if not in the data directory. */
    metadataPath: text,
    /** Why nothing is deleted from the disk. The other fields then stay as the other history left them. */
    held: text,
    /** The writes of that history began before this time. It is written from cluster version 5 on. */
    endedMs: time,
    /** Written from cluster version 6 on. A rebuild without a backup has no other source for it. */
    clusterVersion: count,
    /** The field `earlier` of the version record, for the same reason. */
    earlierVersion: earlierVersionFields,
  },
);

export type DiskDescription = TypeOf<typeof DESCRIPTION>;

/** Undefined if the directory has none. Throws `store-damaged` if it cannot be understood. */
export async function readDescription(diskPath: string): Promise<DiskDescription | undefined> {
  const file = join(diskPath, DESCRIPTION_FILE);
  const content = await ifExists(readFile(file, 'utf8'), ['ENOTDIR']);
  const parsed = content === undefined ? undefined : parseRecord(DESCRIPTION, content);
  if (typeof parsed !== 'string') return parsed;
  throw new PredastoreError('store-damaged', `${file} cannot be used: ${parsed}`);
}

/** Replaces the description atomically and durably. */
export function writeDescription(
  files: Files,
  diskPath: string,
  description: DiskDescription,
): Promise<void> {
  return replaceOnDisk(files, join(diskPath, DESCRIPTION_FILE), Buffer.from(recordText(description)));
}

export function encryptNodeKey(pem: Uint8Array, cipher: DiskCipher, random: Random): string {
  return cipher.encrypt([pem], NODE_KEY_CONTEXT, random).toString('base64');
}

/** The content of `node.key`. Throws `invalid-key-file` if the disk was written under another cluster key. */
export function nodeKeyIn({ nodeKey, disk, node }: DiskDescription, clusterKey: Uint8Array): string {
  const pem = new DiskCipher(clusterKey).decrypt(Buffer.from(nodeKey, 'base64'), NODE_KEY_CONTEXT);
  if (pem !== undefined) return pem.toString('utf8');
  const cause = `disk ${disk} of node ${node} was written under another cluster key`;
  throw new PredastoreError('invalid-key-file', `${cause}. Use the key file of its cluster.`);
}
