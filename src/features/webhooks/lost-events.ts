// Counts the bucket events that the store has lost, by cause, until an operator acknowledges the loss.
//
// The count is one value of the KV bucket `s3_events`, beside the publisher's checkpoint. The metadata stream
// would be the wrong place, because events are lost exactly when it is full.
//
// Invariant: the publisher moves its checkpoint past a lost event, and the dispatcher purges one, only after
// `add` has resolved. A crash can therefore count a loss twice, but never hides one.

import { PredastoreError } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { LossCause } from '../../contracts/lost-events.ts';
import { count, fields, firstVersion, mapOf, parsed, type TypeOf } from '../../contracts/stored-fields.ts';
import type { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';

const KEY = 'lost-events';
/** The senders of all webhooks share the value with the publisher and the operators. */
const TRIES_MAX = 20;

const lossesFields = mapOf(fields({ count, lastMs: count }, {}));
const recordFields = fields({ v: firstVersion, losses: lossesFields }, {});
/** By cause. */
export type Losses = TypeOf<typeof lossesFields>;

export interface LostEventsParts {
  readonly values: Pick<KvBucket, 'read' | 'write'>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export class LostEvents {
  readonly #parts: LostEventsParts;

  constructor(parts: LostEventsParts) {
    this.#parts = parts;
  }

  async read(): Promise<Losses> {
    return this.#lossesIn((await this.#parts.values.read(KEY))?.payload);
  }

  /** Resolves when a quorum has stored the new count. */
  async add(cause: LossCause, added: number): Promise<void> {
    if (added === 0) return;
    const lastMs = Math.floor(this.#parts.clock.nowMs());
    await this.#change((losses) => ({
      ...losses,
      [cause]: { count: (losses[cause]?.count ?? 0) + added, lastMs },
    }));
  }

  /** Resolves with exactly the losses that it has cleared. */
  acknowledge(): Promise<Losses> {
    return this.#change(() => ({}));
  }

  /** Resolves with the losses that it has replaced. */
  async #change(edit: (losses: Losses) => Losses): Promise<Losses> {
    const { values } = this.#parts;
    for (let tries = 0; tries < TRIES_MAX; tries += 1) {
      const last = await values.read(KEY);
      const before = this.#lossesIn(last?.payload);
      const value = Buffer.from(JSON.stringify({ v: 1, losses: edit(before) }));
      const outcome = await values.write({ key: KEY, value, expectedSequence: last?.sequence ?? 0 });
      if (outcome.kind === 'written') return before;
    }
    throw new PredastoreError('metadata-unavailable', 'the count of lost events keeps changing');
  }

  /** A value that cannot be decoded may have held losses, so it counts as one. */
  #lossesIn(payload: Uint8Array | undefined): Losses {
    if (payload === undefined || payload.length === 0) return {};
    const unreadable = { count: 1, lastMs: Math.floor(this.#parts.clock.nowMs()) };
    return parsed(recordFields, payload)?.losses ?? { unreadable };
  }
}
