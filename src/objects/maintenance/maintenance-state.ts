// Persists maintenance state in one small file of the data directory: the scrub checkpoint, and the identity
// of the metadata stream under which this node's shards were written.
//
// If the file is lost, scrubbing starts over, and the orphan collector adopts the current stream only if no
// unreferenced shard is older than that stream.
//
// Invariants:
//   1. The file is replaced atomically (platform/atomic-file.ts).
//   2. A file that cannot be parsed is logged and replaced by an empty state.

import { readFile } from 'node:fs/promises';
import { messageOf, systemCodeOf } from '../../base/core/errors.ts';
import type { Logger } from '../../base/platform/log.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { count, fields, firstVersion, text, type TypeOf } from '../../contracts/stored-fields.ts';

const checkpointFields = fields(
  {
    /** The key of the last shard that was checked, as text; empty at the start of a pass. */
    after: text,
    /** Milliseconds since 1970. */
    startedMs: count,
    shards: count,
    damaged: count,
    /** When the last pass ended; 0: none has. */
    completedMs: count,
  },
  {},
);
export type ScrubCheckpoint = TypeOf<typeof checkpointFields>;

/** As `Notes.stream`: every record was carried over, so the next stream is adopted without a check. */
export const NEXT_STREAM = 'next';

/** `stream` identifies the metadata stream that this node's shards were written under; empty: not known. */
const notesFields = fields({ v: firstVersion, stream: text, scrub: checkpointFields }, {});
export type Notes = TypeOf<typeof notesFields>;

const BLANK: Notes = {
  v: 1,
  stream: '',
  scrub: { after: '', startedMs: 0, shards: 0, damaged: 0, completedMs: 0 },
};

export class MaintenanceState {
  readonly #path: string;
  #notes: Notes;
  #writing: Promise<void> = Promise.resolve();

  private constructor(path: string, notes: Notes) {
    this.#path = path;
    this.#notes = notes;
  }

  static async open(path: string, logger: Logger): Promise<MaintenanceState> {
    return new MaintenanceState(path, await readNotes(path, logger));
  }

  get notes(): Notes {
    return this.#notes;
  }

  /** Applies updates one at a time. An update is durable when it resolves. */
  update(change: Partial<Omit<Notes, 'v'>>): Promise<void> {
    this.#notes = { ...this.#notes, ...change };
    const text = JSON.stringify(this.#notes);
    const write = (): Promise<void> => replaceFile(this.#path, text, PRIVATE_MODE);
    this.#writing = this.#writing.then(write, write);
    return this.#writing;
  }
}

async function readNotes(path: string, logger: Logger): Promise<Notes> {
  try {
    const notes: unknown = JSON.parse(await readFile(path, 'utf8'));
    if (notesFields(notes) === undefined) return notes as Notes;
    logger.warn('the maintenance state file has an unknown format; resetting it', { path });
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOENT') {
      logger.warn('the maintenance state file cannot be read; resetting it', {
        path,
        reason: messageOf(error),
      });
    }
  }
  return BLANK;
}
