// Reads and writes a node's copy of the cluster record, `cluster.json` in its data directory.
//
// A node needs the layout before it can read the metadata: the layout says whether the node runs a NATS
// server, and where the others are. The copy is the same on every node.
//
// Invariant: a copy that is damaged, or missing although the file names a cluster, stops the start. The file
// alone may describe a single machine, which would come up as an empty store next to the real cluster.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Config } from '../../contracts/config/config.ts';
import { clusterFields, type ClusterRecord } from '../../contracts/cluster-record.ts';
import { NEW_DATA_DISK_REMEDY } from '../../contracts/disk-status.ts';
import { anyFields, checked, fields, text } from '../../contracts/stored-fields.ts';
import {
  invalidConfig,
  isDeviceError,
  messageOf,
  PredastoreError,
  systemCodeOf,
} from '../../base/core/errors.ts';
import { isBare, type DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { PassingCondition } from '../../base/core/passing-condition.ts';

type Place = Pick<DataDirectory, 'path'>;

const COPY_FILE = 'cluster.json';
const copyFields = fields({ sha256: text, record: anyFields }, {});

export function layoutCopyFile({ path }: Place): string {
  return join(path, COPY_FILE);
}

/** Replaces the copy atomically and durably. The directory must exist. */
export function writeLayoutCopy(directory: Place, record: ClusterRecord): Promise<void> {
  const copy = JSON.stringify({ sha256: digestOf(record), record }, undefined, 2);
  return replaceFile(layoutCopyFile(directory), `${copy}\n`, PRIVATE_MODE);
}

/** Undefined if there is no copy and the file needs none. Throws `invalid-config` if it cannot be used. */
export function readLayoutCopy(
  directory: Place,
  { file, clusterId }: Pick<Config, 'file' | 'clusterId'>,
): ClusterRecord | undefined {
  const path = layoutCopyFile(directory);
  const record = recordIn(path);
  if (clusterId === undefined || clusterId === record?.id) return record;
  if (record === undefined) {
    const message = `${file} names cluster ${clusterId}, but ${path} is missing. Check that the data directory is mounted. If its disk was lost, run \`predastore recover\`.`;
    // A directory with other files is mounted, and an operator may be restoring it.
    throw isBare(directory.path) ? new PassingCondition(message) : invalidConfig(message);
  }
  throw invalidConfig(
    `${file} names cluster ${clusterId}, but ${directory.path} belongs to cluster ${record.id}. Use the data directory of this cluster.`,
  );
}

function recordIn(path: string): ClusterRecord | undefined {
  try {
    return parseCopy(readFileSync(path, 'utf8'));
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    const repair = isDeviceError(error)
      ? `If its disk has failed, ${NEW_DATA_DISK_REMEDY}`
      : 'Run `predastore recover`';
    const remedy = code === 'EACCES' ? accessRemedy(path) : repair;
    throw invalidConfig(`${path} cannot be read: ${messageOf(error)}. ${remedy}.`, error);
  }
}

/** A file or directory that root has copied into the data directory is the usual cause. */
function accessRemedy(path: string): string {
  const directory = dirname(path);
  return `Run the command as root or as the user of the node. If root has created these files, run \`chown -R --reference=${dirname(directory)} ${directory}\``;
}

function parseCopy(content: string): ClusterRecord {
  const { sha256, record } = checked(copyFields, JSON.parse(content), 'copy');
  if (sha256 !== digestOf(record)) throw new PredastoreError('store-damaged', 'its checksum does not match');
  if (record['v'] !== 1) throw new PredastoreError('store-damaged', 'a later release has written it');
  return { v: 1, ...checked(clusterFields, record, 'cluster record') };
}

function digestOf(record: object): string {
  return createHash('sha256').update(JSON.stringify(record)).digest('hex');
}
