// Keeps the key files of the data directory and those of the node's other disks the same.
//
// Invariant: a change starts from what all of them have, so any one of them restores the others.

import { messageOf } from '../../../base/core/errors.ts';
import type { Logger } from '../../../base/platform/log.ts';
import type { KmsKeyRecord } from '../../../contracts/records.ts';
import { decodeKmsKey } from '../../../metadata/records/record-codec.ts';
import type { KeyFiles } from '../../../objects/recovery/key-files.ts';
import type { DiskKeyFiles, KeyDisk } from '../../../storage/disks/disk-key-files.ts';
import { withCopy } from './copy-rules.ts';

type Keys = readonly KmsKeyRecord[];

interface NodeKeyFilesParts {
  readonly home: KeyFiles;
  readonly onDisks: DiskKeyFiles;
  readonly disks: () => readonly KeyDisk[];
  readonly logger: Logger;
}

interface Changed {
  readonly keys: Keys;
  /** The disks that may have other content. They do not fail a change, as they would not fail an upload. */
  readonly skipped: readonly number[];
}

export class NodeKeyFiles {
  readonly #parts: NodeKeyFilesParts;
  /** By file name, the end of the last change that was asked for. */
  readonly #changes = new Map<string, Promise<unknown>>();

  constructor(parts: NodeKeyFilesParts) {
    this.#parts = parts;
  }

  get directory(): string {
    return this.#parts.home.directory;
  }

  /** Changes whenever a disk may lack files, or have further ones. */
  get places(): string {
    return this.#parts
      .disks()
      .map((disk) => isUsable(disk) && disk.id)
      .join();
  }

  async names(): Promise<readonly string[]> {
    const { home, onDisks, disks } = this.#parts;
    const others = await this.#onEach(disks(), (disk) => onDisks.names(disk));
    const names = new Set([await home.names(), ...others.values()].flat());
    return [...names].filter((name) => /^[0-9a-f]{2}\.copy$/.test(name)).sort();
  }

  /** Resolves once the keys are durable. The changes of one file run one at a time. */
  change(name: string, changed: (keys: Keys) => Keys): Promise<Changed> {
    const result = Promise.resolve(this.#changes.get(name)).then(() => this.#change(name, changed));
    this.#changes.set(name, Promise.allSettled([result]));
    return result;
  }

  async untilIdle(): Promise<void> {
    await Promise.all(this.#changes.values());
  }

  async #change(name: string, changed: (keys: Keys) => Keys): Promise<Changed> {
    const { home, onDisks, disks } = this.#parts;
    const found = await this.#onEach(disks(), (disk) => onDisks.read(disk, name));
    const lines = new Set([...found.values()].flatMap((text = '') => text.split('\n').filter(Boolean)));
    const others = [...lines].map((line) => decodeKmsKey(Buffer.from(line)));
    const keys = await home.change(name, (own) => changed(others.reduce(withCopy, own)));
    const text = keys.map((key) => JSON.stringify(key)).join('\n');
    const written = await this.#onEach([...found.keys()], async (disk) => {
      const before = found.get(disk);
      if (before === undefined ? text !== '' : before !== text) await onDisks.write(disk, name, text);
    });
    return { keys, skipped: disks().flatMap((disk) => (written.has(disk) ? [] : disk.id)) };
  }

  /** The results of the disks on which `work` has succeeded. */
  async #onEach<T>(disks: readonly KeyDisk[], work: (disk: KeyDisk) => Promise<T>): Promise<Map<KeyDisk, T>> {
    const results = disks.filter(isUsable).map(async (disk) => {
      try {
        return [[disk, await disk.guard(work(disk))] as const];
      } catch (error) {
        this.#parts.logger.warn('A disk cannot keep its copy of KMS keys', {
          disk: disk.id,
          reason: messageOf(error),
        });
        return [];
      }
    });
    return new Map((await Promise.all(results)).flat());
  }
}

function isUsable({ store, isStalled }: KeyDisk): boolean {
  return store !== undefined && !isStalled;
}
