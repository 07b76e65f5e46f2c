// Encrypts the files of a configuration directory under the administrator's secret, as the file
// `sealed-config` of a disk. docs/formats.md specifies the format.

import { scrypt } from 'node:crypto';
import { join } from 'node:path';
import { PredastoreError } from '../../../base/core/errors.ts';
import { decryptBytes, encryptBytes } from '../../../base/platform/aes-gcm.ts';
import type { Files } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import type { Random } from '../../../base/platform/random.ts';
import { fields, flag, list, parsed, text, that } from '../../../contracts/stored-fields.ts';

export const SEALED_FILE = 'sealed-config';
/** The most that the files may hold together. */
export const CONTENT_BYTES_MAX = 4 * 1024 * 1024;
const SEALED_BYTES_MAX = 2 * CONTENT_BYTES_MAX;
const MAGIC = Buffer.from('PDCONFIG');
const VERSION = 1;
const SALT_AT = MAGIC.length + 4;
const SALT_BYTES = 16;
const HEADER_BYTES = SALT_AT + SALT_BYTES;
const KEY_BYTES = 32;
/** Part of the format. A derivation takes 32 MiB, which the smallest node can spare. */
const SCRYPT = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * 1024 * 1024 } as const;

const fileName = that(text, (name) => /^(?!\.\.?$)[^/\0]+$/.test(name));
const ENTRIES = list(fields({ name: fileName, isPublic: flag, content: text }, {}));

export interface ConfigFile {
  readonly name: string;
  /** Whether every user may read it. */
  readonly isPublic: boolean;
  readonly content: Buffer;
}

/** It remembers the last derived key, so the copies of a node share one salt and cost one derivation. */
export class ConfigSeal {
  readonly secret: string;
  #last: { readonly salt: Buffer; readonly key: Promise<Buffer> } | undefined;

  constructor(secret: string) {
    this.secret = secret;
  }

  async seal(files: readonly ConfigFile[], random: Random): Promise<Buffer> {
    const salt = this.#last?.salt ?? random.bytes(SALT_BYTES);
    const header = Buffer.concat([MAGIC, Buffer.alloc(4), salt]);
    header.writeUInt32BE(VERSION, MAGIC.length);
    const entries = files.map((file) => ({ ...file, content: file.content.toString('base64') }));
    const plain = Buffer.from(JSON.stringify(entries));
    return Buffer.concat([header, encryptBytes(await this.#keyOf(salt), [plain], header, random)]);
  }

  /** The files, or a clause that says why they cannot be had. */
  async open(sealed: Buffer): Promise<readonly ConfigFile[] | string> {
    const header = sealed.subarray(0, HEADER_BYTES);
    if (header.length < HEADER_BYTES || !MAGIC.equals(header.subarray(0, MAGIC.length)))
      return 'it is damaged';
    const version = header.readUInt32BE(MAGIC.length);
    if (version !== VERSION) return `it has the unknown version ${version}`;
    const key = await this.#keyOf(Buffer.from(header.subarray(SALT_AT)));
    const plain = decryptBytes(key, sealed.subarray(HEADER_BYTES), header);
    if (plain === undefined) return 'it was sealed under another secret, or is damaged';
    const entries = parsed(ENTRIES, plain);
    if (entries === undefined) return 'its list of files is malformed';
    return entries.map(({ name, isPublic, content }) => ({
      name,
      isPublic,
      content: Buffer.from(content, 'base64'),
    }));
  }

  #keyOf(salt: Buffer): Promise<Buffer> {
    if (this.#last?.salt.equals(salt) === true) return this.#last.key;
    const key = new Promise<Buffer>((resolve, reject) => {
      scrypt(this.secret, salt, KEY_BYTES, SCRYPT, (error, derived) => {
        if (error === null) resolve(derived);
        else {
          this.#last = undefined;
          reject(error);
        }
      });
    });
    this.#last = { salt, key };
    return key;
  }
}

/** The bytes of the copy on a disk; undefined if it has none. */
export async function readSealed(files: Files, diskPath: string): Promise<Buffer | undefined> {
  const path = join(diskPath, SEALED_FILE);
  const file = await ifExists(files.open(path, 'read'), ['ENOTDIR']);
  if (file === undefined) return undefined;
  try {
    const sizeBytes = await file.sizeBytes();
    if (sizeBytes > SEALED_BYTES_MAX)
      throw new PredastoreError('store-damaged', `${path} is larger than ${SEALED_BYTES_MAX} bytes`);
    const bytes = Buffer.alloc(sizeBytes);
    return bytes.subarray(0, await file.pread(bytes, 0));
  } finally {
    await file.close();
  }
}
