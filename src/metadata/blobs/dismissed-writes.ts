// Remembers the writes that a recovery has found in shards and dismissed as deleted, replaced or failed.
//
// They are rows of the reclaim queue that never become due. Views, mirrors and backups thus know them, so
// they hold no disk and no later recovery restores them. Their shards stay until `releaseDismissed`.

import type { BlobRecord } from '../../contracts/records.ts';
import { writeIdBytes, type WriteId } from '../../base/core/ids.ts';
import type { ViewEdit } from '../rows/view-store.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import { queuedBlob, queueKey, queueRow, readReference, redatedKey, referenceIn } from './blob-references.ts';

const NEVER_MS = Number.MAX_SAFE_INTEGER;
/** No reader uses these blobs, so they need no grace period of their own. */
const LONG_AGO_MS = 1;
const BATCH_ROWS = 500;

interface QueueView {
  readonly tables: ViewTables;
  readonly position: { readonly applied: number };
  update(edit: ViewEdit): Promise<void>;
}

/** Skips the blobs that the view names or has queued, and counts the others. Call it once at a position. */
export async function dismissWrites(view: QueueView, blobs: Iterable<BlobRecord>): Promise<number> {
  let place = 0;
  const store = (batch: readonly BlobRecord[]): Promise<void> =>
    view.update(({ reclaim, references }) => {
      for (const blob of batch) {
        if (references.get(writeIdBytes(blob.write)) !== undefined) continue;
        const key = queueKey(NEVER_MS, view.position.applied, (place += 1));
        reclaim.set(key, queueRow(blob));
        references.set(writeIdBytes(blob.write), key);
      }
      return undefined;
    });
  const waiting: BlobRecord[] = [];
  for (const blob of blobs) if (waiting.push(blob) === BATCH_ROWS) await store(waiting.splice(0));
  if (waiting.length > 0) await store(waiting);
  return place;
}

export function isDismissed({ references }: ViewTables, write: WriteId): boolean {
  const { queued } = readReference(references, write);
  return queued !== undefined && queued.compare(queueKey(NEVER_MS, 0, 0)) >= 0;
}

/** Lets the reclaimer delete the shards of all dismissed writes. */
export async function releaseDismissed(view: QueueView): Promise<void> {
  const range = { start: queueKey(NEVER_MS, 0, 0), limit: BATCH_ROWS };
  for (;;) {
    const rows = Array.from(view.tables.reclaim.getRange(range), ({ key, value }) => ({
      key: Buffer.from(key),
      blob: queuedBlob(value),
    }));
    if (rows.length === 0) return;
    await view.update(({ reclaim, references }) => {
      for (const { key, blob } of rows) {
        reclaim.set(key, undefined);
        if (referenceIn(references.get(writeIdBytes(blob.write))).queued?.equals(key) !== true) continue;
        const due = redatedKey(key, LONG_AGO_MS);
        reclaim.set(due, queueRow(blob));
        references.set(writeIdBytes(blob.write), due);
      }
      return undefined;
    });
  }
}
