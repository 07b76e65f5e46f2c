// Writes records in batches to a view that follows no stream, and assigns their revisions. The metadata
// rebuild uses it.

import type { BlobRecord } from '../../contracts/records.ts';
import { releasedAt } from '../../metadata/blobs/reclaim-queue.ts';
import type { View } from '../../metadata/view/view.ts';

const BATCH_MESSAGES = 1_000;
const TOMBSTONE = Buffer.alloc(0);

export class ViewFiller {
  readonly #view: View;
  #messages: { readonly subject: string; readonly payload: Buffer; readonly sequence: number }[] = [];
  #sequence: number;

  /** Nothing else may write to `view` before the last `flush`. */
  constructor(view: View) {
    this.#view = view;
    this.#sequence = view.position.applied;
  }

  async put(subject: string, payload: Buffer): Promise<void> {
    this.#sequence += 1;
    this.#messages.push({ subject, payload, sequence: this.#sequence });
    if (this.#messages.length >= BATCH_MESSAGES) await this.flush();
  }

  remove(subject: string): Promise<void> {
    return this.put(subject, TOMBSTONE);
  }

  /** Must be called before the view is queried. */
  async flush(): Promise<void> {
    const messages = this.#messages;
    this.#messages = [];
    if (messages.length > 0) await this.#apply(messages, this.#sequence);
  }

  /** Moves the position of the view forward to `revision`, unless it is further already. */
  async reach(revision: number): Promise<void> {
    await this.flush();
    this.#sequence = Math.max(revision, this.#sequence);
    await this.#apply([], this.#sequence);
  }

  /** Takes the blobs that lost their last reference after `revision` out of the reclaim queue. */
  async takeReleased(revision: number): Promise<readonly BlobRecord[]> {
    const { reclaim } = this.#view;
    const queued = reclaim.dueEntries(Number.MAX_SAFE_INTEGER - 1, Infinity);
    const released = queued.filter((entry) => releasedAt(entry) > revision);
    const ids = released.map(({ id }) => id);
    for (let at = 0; at < ids.length; at += BATCH_MESSAGES)
      await reclaim.remove(ids.slice(at, at + BATCH_MESSAGES));
    return released.map(({ blob }) => blob);
  }

  async #apply(messages: Parameters<View['apply']>[0]['messages'], applied: number): Promise<void> {
    const batch = { messages, applied, safe: applied };
    this.#view.decoded.anticipate(batch);
    await this.#view.apply(batch);
  }
}
