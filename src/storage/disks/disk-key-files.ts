// Reads and replaces the small, encrypted files in which the disks of a node repeat its copies of KMS keys.
//
// A file is one message of DiskCipher. Its associated data holds the version of the format and the file name.

import { join } from 'node:path';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { Random } from '../../base/platform/random.ts';
import type { DiskCipher } from './disk-cipher.ts';
import type { Disk } from './disk.ts';

export const KEYS_DIRECTORY = 'kms-keys';

export type KeyDisk = Pick<Disk, 'id' | 'path' | 'files' | 'guard' | 'store' | 'isStalled'>;

export class DiskKeyFiles {
  readonly #cipher: DiskCipher;
  readonly #random: Random;

  constructor(cipher: DiskCipher, random: Random) {
    this.#cipher = cipher;
    this.#random = random;
  }

  async names({ files, path }: KeyDisk): Promise<readonly string[]> {
    return (await ifExists(files.readdir(join(path, KEYS_DIRECTORY)))) ?? [];
  }

  /** Undefined if the file is missing, and empty if it is damaged. */
  async read({ files, path }: KeyDisk, name: string): Promise<string | undefined> {
    const file = await ifExists(files.open(join(path, KEYS_DIRECTORY, name), 'read'));
    if (file === undefined) return undefined;
    try {
      const bytes = Buffer.alloc(await file.sizeBytes());
      await file.pread(bytes, 0);
      return this.#cipher.decrypt(bytes, placeOf(name))?.toString() ?? '';
    } finally {
      await file.close();
    }
  }

  /** Replaces the file atomically and durably. */
  async write({ files, path }: KeyDisk, name: string, text: string): Promise<void> {
    const directory = join(path, KEYS_DIRECTORY);
    const temporary = join(directory, `${name}.new`);
    await files.mkdir(directory);
    await files.syncDirectory(path);
    await ifExists(files.unlink(temporary));
    const file = await files.open(temporary, 'create');
    try {
      await file.pwrite(this.#cipher.encrypt([Buffer.from(text)], placeOf(name), this.#random), 0);
      await file.datasync();
    } finally {
      await file.close();
    }
    await files.rename(temporary, join(directory, name));
    await files.syncDirectory(directory);
  }
}

function placeOf(name: string): Buffer {
  return Buffer.from(`kms keys v1 ${name}`);
}
