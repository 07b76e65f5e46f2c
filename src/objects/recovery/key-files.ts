// Stores a node's copies of the KMS keys in its data directory, outside the stream and the view.
//
// The keys are spread over 256 small metadata backups, so that a change rewrites few records. They lie below
// `rebuild/`, because earlier releases also erase deleted keys from every backup there.
//
// Invariant: a file is replaced by one rename after it was synced.

import { hash } from 'node:crypto';
import { join } from 'node:path';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { makePrivateDirectory } from '../../base/platform/atomic-file.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { KmsKeyRecord } from '../../contracts/records.ts';
import { decodeKmsKey, encodeRecord } from '../../metadata/records/record-codec.ts';
import { kmsKeySubject } from '../../metadata/subjects.ts';
import { readBackup, writeRecords } from './backup-format.ts';

type Keys = readonly KmsKeyRecord[];

export const UNFINISHED_PREFIX = 'unfinished-';

export function keyFilesDirectory(dataDirectory: string): string {
  return join(dataDirectory, 'rebuild', 'kms-keys');
}

export function keyFileOf(id: string): string {
  return `${hash('sha256', id, 'hex').slice(0, 2)}.copy`;
}

/** A missing file has no keys. Rejects if the file may be intact but cannot be read now. */
export async function readKeyFile(path: string): Promise<{ readonly keys: Keys; readonly damage?: string }> {
  const keys: KmsKeyRecord[] = [];
  if ((await ifExists(systemFiles.identityOf(path))) === undefined) return { keys };
  try {
    for await (const item of readBackup(path))
      if (item.kind === 'record') keys.push(decodeKmsKey(item.payload));
    return { keys };
  } catch (error) {
    if (error instanceof Error && error.cause instanceof Error && 'syscall' in error.cause) throw error;
    return { keys: [], damage: messageOf(error) };
  }
}

export class KeyFiles {
  readonly directory: string;
  readonly #self: NodeId;
  readonly #logger: Logger;

  constructor(dataDirectory: string, self: NodeId, logger: Logger) {
    this.directory = keyFilesDirectory(dataDirectory);
    this.#self = self;
    this.#logger = logger;
  }

  async names(): Promise<readonly string[]> {
    return (await ifExists(systemFiles.readdir(this.directory))) ?? [];
  }

  /** Resolves with the keys once they are durable. The caller changes a file only once at a time. */
  async change(name: string, changed: (keys: Keys) => Keys): Promise<Keys> {
    const [path, temporary] = [join(this.directory, name), join(this.directory, UNFINISHED_PREFIX + name)];
    await ifExists(systemFiles.unlink(temporary));
    const { keys: before, damage } = await readKeyFile(path);
    if (damage !== undefined) {
      const keptAs = `${this.directory}.damaged-${name}`;
      this.#logger.error('A copy of KMS keys is damaged, and is written again', { reason: damage, keptAs });
      await systemFiles.rename(path, keptAs);
    }
    const keys = changed(before);
    if (JSON.stringify(keys) !== JSON.stringify(before)) {
      await this.#write(temporary, keys);
      await systemFiles.rename(temporary, path);
    }
    // An earlier attempt may have ended between its rename and this step.
    if (keys.length > 0) await systemFiles.syncDirectory(this.directory);
    return keys;
  }

  async #write(path: string, keys: Keys): Promise<void> {
    await makePrivateDirectory(this.directory);
    const file = await systemFiles.open(path, 'create');
    try {
      const records = keys.map((key) => ({ subject: kmsKeySubject(key.id), payload: encodeRecord(key) }));
      await writeRecords(file, this.#self, records);
      await file.datasync();
    } finally {
      await file.close();
    }
  }
}
