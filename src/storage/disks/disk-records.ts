// Reads and writes the two files that identify disks: the list in the data directory, and the label on each
// disk. Both are JSON with a version and a checksum, and both are replaced atomically.
//
// The list says which disks the node has and which store (by its random id) belongs at each path, so an empty
// mount point is recognized as a missing disk. The label says whose disk it is, which matters when a disk is
// offered to a node that does not list it.

import { createHmac } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { flag, integer, list, object, oneOf, text, type Shape } from '../../contracts/shape.ts';
import type { Check } from '../../contracts/stored-fields.ts';
import { validate } from '../../contracts/validators.ts';
import { DISK_KINDS } from '../../base/core/disk-kind.ts';
import { PredastoreError, messageOf } from '../../base/core/errors.ts';
import type { DataDirectory } from '../data-directory/data-directory.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { ifExists } from '../../base/platform/if-exists.ts';

export const DISKS_MAX = 64;
export const DISK_ID_MAX = 65_535;
export const LABEL_FILE = 'label.json';
const VERSION = 1;

const id = integer([1, DISK_ID_MAX]);
const version = integer([VERSION, VERSION]);

const ENTRY = object({
  id,
  path: text([1, 4096], 'Absent: `segments` in the data directory, wherever that is moved.').optional(),
  store: text(64, 'The id of its store. Absent: the disk has not been seen yet.').optional(),
  state: oneOf(['active', 'draining']),
  kind: oneOf(DISK_KINDS, 'Absent: it is unknown.').optional(),
  capacityBytes: integer(Number.MAX_SAFE_INTEGER, 'Its share of its file system, as last seen.'),
  isSeparate: flag('It was on another file system than the data directory.'),
  hasDuplicates: flag('Other disks may hold copies of its shards.'),
});

const LIST = object({
  v: version,
  node: id,
  nextId: integer([1, DISK_ID_MAX + 1], 'Ids are not reused.'),
  configuredPath: text(4096, 'The directory from the configuration that has been added.').optional(),
  disks: list([1, DISKS_MAX], ENTRY),
});

const LABEL = object({ v: version, cluster: text(64), node: id, disk: id });

export type DiskEntry = Readonly<typeof ENTRY.fitting>;
export type DiskList = Readonly<Omit<typeof LIST.fitting, 'v'>>;
export type DiskLabel = Readonly<Omit<typeof LABEL.fitting, 'v'>>;
export type DiskOwner = Omit<DiskLabel, 'disk'>;

/** Identifies a cluster without revealing its key. */
export function clusterFingerprint(clusterKey: Uint8Array): string {
  return createHmac('sha256', clusterKey).update('predastore disk label').digest('hex').slice(0, 32);
}

export function newEntry(diskId: number, path: string | undefined): DiskEntry {
  const facts = { capacityBytes: 0, isSeparate: false, hasDuplicates: false };
  return { id: diskId, ...(path !== undefined && { path }), state: 'active', ...facts };
}

export function pathOf(entry: Pick<DiskEntry, 'path'>, directory: Pick<DataDirectory, 'segments'>): string {
  return entry.path ?? directory.segments;
}

/** Undefined if the node has no list yet. Throws `store-damaged` if the list cannot be understood. */
export async function readDiskList({ diskListFile }: DataDirectory): Promise<DiskList | undefined> {
  const content = await ifExists(readFile(diskListFile, 'utf8'));
  if (content === undefined) return undefined;
  const parsed = parse(LIST, content);
  if (typeof parsed !== 'string') return parsed;
  const remedy = 'Run `predastore recover`';
  throw new PredastoreError('store-damaged', `${diskListFile} cannot be used: ${parsed}. ${remedy}.`);
}

export function writeDiskList({ diskListFile }: DataDirectory, disks: DiskList): Promise<void> {
  return write(diskListFile, disks);
}

/** Undefined if the directory has no label, or one that cannot be understood. */
export async function readLabel(path: string): Promise<DiskLabel | undefined> {
  const content = await ifExists(readFile(join(path, LABEL_FILE), 'utf8'), ['ENOTDIR']);
  const parsed = content === undefined ? undefined : parse(LABEL, content);
  if (typeof parsed !== 'object') return undefined;
  return { cluster: parsed.cluster, node: parsed.node, disk: parsed.disk };
}

export function writeLabel(path: string, label: DiskLabel): Promise<void> {
  return write(join(path, LABEL_FILE), label);
}

/** Whose disk this is, as a phrase; undefined if it belongs to `owner`. */
export function foreignOwner(label: DiskLabel, owner: DiskOwner): string | undefined {
  if (label.cluster !== owner.cluster) return 'another cluster';
  return label.node === owner.node ? undefined : `node ${label.node}`;
}

export function isDiskList(value: unknown): boolean {
  return typeof value === 'object' && validate(LIST, { ...value, v: VERSION }) === undefined;
}

function write(file: string, record: object): Promise<void> {
  return replaceFile(file, recordText(record), PRIVATE_MODE);
}

/** The content of a file with this record, its version and its checksum. */
export function recordText(record: object): string {
  const content = { v: VERSION, ...record };
  return `${JSON.stringify({ ...content, crc32: crc32(JSON.stringify(content)) }, undefined, 2)}\n`;
}

function parse<T extends object>(shape: Shape<T>, content: string): T | string {
  return parseRecord<T>((record) => validate(shape, record), content);
}

/** The record in the result of `recordText`, or what is wrong with it. */
export function parseRecord<T extends object>(check: Check<T>, content: string): T | string {
  let value: unknown;
  try {
    value = JSON.parse(content);
  } catch (error) {
    return messageOf(error);
  }
  if (typeof value !== 'object' || value === null) return 'it is not a JSON object';
  const { crc32: checksum, ...record } = value as Record<string, unknown>;
  const found = record['v'];
  if (typeof found === 'number' && found > VERSION) return `a newer release wrote it (version ${found})`;
  // A flipped bit in the id of a store would otherwise make a working disk look like another one.
  if (checksum !== crc32(JSON.stringify(record))) return 'it fails its checksum';
  return check(record) ?? (record as T);
}
