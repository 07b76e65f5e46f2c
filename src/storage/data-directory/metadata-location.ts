// Records where `nats/` and `view/` are, if they are not in the data directory.
//
// The data directory has a pointer to the metadata directory, and that directory has a label with the same
// random id. Every program follows the pointer, so a forgotten --metadata-path changes nothing. A missing
// label means that the disk is not mounted, and then nothing may start with empty metadata.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checked, count, fields, text, that, type Check } from '../../contracts/stored-fields.ts';
import { PredastoreError, messageOf, systemCodeOf } from '../../base/core/errors.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';

export const POINTER_FILE = 'metadata-path.json';
const LABEL_FILE = 'metadata-label.json';

const version = that(count, (value) => value === 1);
const POINTER = fields({ v: version, path: text, id: text }, {});
const LABEL = fields({ v: version, node: count, id: text }, {});

export interface MetadataPointer {
  readonly path: string;
  readonly id: string;
}

export interface MetadataLabel {
  readonly node: number;
  readonly id: string;
}

/** Undefined if the metadata is in the data directory, or if this user may not look into it. */
export function readPointer(dataDirectory: string): MetadataPointer | undefined {
  return read(join(dataDirectory, POINTER_FILE), POINTER);
}

export function readMetadataLabel(metadataDirectory: string): MetadataLabel | undefined {
  return read(join(metadataDirectory, LABEL_FILE), LABEL);
}

export function writePointer(dataDirectory: string, { path, id }: MetadataPointer): Promise<void> {
  return write(join(dataDirectory, POINTER_FILE), { path, id });
}

export function writeMetadataLabel(metadataDirectory: string, { node, id }: MetadataLabel): Promise<void> {
  return write(join(metadataDirectory, LABEL_FILE), { node, id });
}

/** Throws `store-failed`, which a service manager retries, unless the metadata is where the pointer says. */
export function requireMetadataMounted(dataDirectory: string): void {
  const pointer = readPointer(dataDirectory);
  if (pointer === undefined || readMetadataLabel(pointer.path)?.id === pointer.id) return;
  const lost = 'If the disk is lost, mount a new one and run `predastore recover`';
  throw new PredastoreError(
    'store-failed',
    `${pointer.path} does not hold the metadata of this node. Mount its disk. ${lost}.`,
  );
}

function read<T>(file: string, check: Check<T>): T | undefined {
  try {
    return checked(check, JSON.parse(readFileSync(file, 'utf8')), 'its content');
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(systemCodeOf(error) ?? '')) return undefined;
    const remedy = 'Restore it, or delete it and start with --metadata-path';
    throw new PredastoreError(
      'store-damaged',
      `${file} cannot be used: ${messageOf(error)}. ${remedy}.`,
      error,
    );
  }
}

function write(file: string, record: object): Promise<void> {
  return replaceFile(file, `${JSON.stringify({ v: 1, ...record }, undefined, 2)}\n`, PRIVATE_MODE);
}
