// Persists maintenance state in one small file of the data directory: the scrub checkpoint, and the identity
// of the metadata stream under which this node's shards were written.
//
// Below cluster version 5, the mark of a provisional recovery was appended to that identity. It stays there
// until node/migrations/recovery-mark.ts has stored it in the metadata.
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
import { count, fields, firstVersion, parsed, text, type TypeOf } from '../../contracts/stored-fields.ts';
import { recoveryFields, type ProvisionalRecovery } from '../../metadata/recovery/provisional-recovery.ts';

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
export type Notes = TypeOf<typeof notesFields> & { readonly provisional?: ProvisionalRecovery | undefined };

const PROVISIONAL = ', before the provisional recovery ';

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

  /** Whether the shards are known to have been written under a stream that `stream` may not include. */
  isOfOtherStream(stream: string): boolean {
    return ![stream, '', NEXT_STREAM].includes(this.#notes.stream);
  }

  /** Applies updates one at a time. An update is durable when it resolves. */
  update(change: Partial<Omit<Notes, 'v'>>): Promise<void> {
    this.#notes = { ...this.#notes, ...change };
    const { provisional, ...stored } = this.#notes;
    const mark = provisional === undefined ? '' : PROVISIONAL + JSON.stringify(provisional);
    const text = JSON.stringify({ ...stored, stream: stored.stream + mark });
    const write = (): Promise<void> => replaceFile(this.#path, text, PRIVATE_MODE);
    this.#writing = this.#writing.then(write, write);
    return this.#writing;
  }
}

function withMark(stored: Notes): Notes {
  const [stream = '', mark] = stored.stream.split(PROVISIONAL);
  const provisional = parsed(recoveryFields, mark);
  return provisional === undefined ? stored : { ...stored, stream, provisional: { ...provisional, v: 1 } };
}

async function readNotes(path: string, logger: Logger): Promise<Notes> {
  try {
    const notes: unknown = JSON.parse(await readFile(path, 'utf8'));
    if (notesFields(notes) === undefined) return withMark(notes as Notes);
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
