// Remembers, next to the view, the last position that the node wrote into the description of each disk.
//
// The stream proves that a position belongs to its history only until that message is truncated. This file
// proves it for longer: it goes back in time together with the metadata, and is then behind the disk.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { count, fields, list, text, type TypeOf } from '../../../contracts/stored-fields.ts';
import type { HistoryPoint } from '../../../metadata/recovery/stream-lineage.ts';
import { PRIVATE_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { DISKS_MAX, parseRecord, recordText } from '../../../storage/disks/disk-records.ts';

const FILE = 'disk-positions.json';
/** Disks that were removed are remembered too, because they may be added again. */
const ENTRIES_MAX = 4 * DISKS_MAX;

const ENTRY = fields({ store: text, stream: text, position: count }, {});
const CONTENT = fields({ disks: list(ENTRY) }, {});

export class NotedPositions {
  readonly #path: string;
  #entries: readonly TypeOf<typeof ENTRY>[];

  private constructor(path: string, entries: readonly TypeOf<typeof ENTRY>[]) {
    this.#path = path;
    this.#entries = entries;
  }

  /** A file that is missing or damaged proves nothing. */
  static async open(metadataDirectory: string, logger: Logger): Promise<NotedPositions> {
    const path = join(metadataDirectory, FILE);
    const content = await ifExists(readFile(path, 'utf8'));
    const parsed = content === undefined ? { disks: [] } : parseRecord(CONTENT, content);
    if (typeof parsed !== 'string') return new NotedPositions(path, parsed.disks);
    logger.warn('the positions of the disks cannot be read; resetting them', { path, reason: parsed });
    return new NotedPositions(path, []);
  }

  covers(store: string, { stream, position }: HistoryPoint): boolean {
    return this.#entries.some(
      (one) => one.store === store && one.stream === stream && one.position >= position,
    );
  }

  /** Durable once resolved. Calls must not overlap. */
  async note(stores: readonly string[], { stream, position }: HistoryPoint): Promise<void> {
    const others = this.#entries.filter(({ store }) => !stores.includes(store));
    const disks = [...stores.map((store) => ({ store, stream, position })), ...others].slice(0, ENTRIES_MAX);
    await replaceFile(this.#path, recordText({ disks }), PRIVATE_MODE);
    this.#entries = disks;
  }
}
