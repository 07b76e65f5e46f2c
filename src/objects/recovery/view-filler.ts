// Writes records in batches to a view that follows no stream, and assigns their revisions. The metadata
// rebuild uses it.

import type { View } from '../../metadata/view/view.ts';

const BATCH_MESSAGES = 1_000;
const TOMBSTONE = Buffer.alloc(0);

export class ViewFiller {
  readonly #view: View;
  #messages: { readonly subject: string; readonly payload: Buffer; readonly sequence: number }[] = [];
  #sequence = 0;

  /** `view` must be empty. */
  constructor(view: View) {
    this.#view = view;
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
    await this.#apply([], Math.max(revision, this.#sequence));
  }

  async #apply(messages: Parameters<View['apply']>[0]['messages'], applied: number): Promise<void> {
    const batch = { messages, applied, safe: applied };
    this.#view.decoded.anticipate(batch);
    await this.#view.apply(batch);
  }
}
