// Fences the node when the metadata stream no longer has the history that the view has applied.
//
// A stream that was recreated, or that assigns a sequence which the view has already passed, has lost
// acknowledged records. Its answers must not decide anything: a PUT could overwrite the last trace of an
// object, and "absent" could permit a deletion. The fence is stored in the view and survives restarts. It is
// lifted when the stream is restored or put back, or the view is replaced (docs/guide/recovery.md).

import type { StreamState } from '../../net/bus/jetstream/stream-admin.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { GaugeMetric, Metrics } from '../../base/platform/metrics.ts';
import type { View } from '../view/view.ts';

export class StreamTrust {
  readonly #view: View;
  readonly #logger: Logger;
  readonly #gauge: GaugeMetric;

  constructor(view: View, logger: Logger, metrics: Metrics) {
    this.#view = view;
    this.#logger = logger;
    this.#gauge = metrics.gauge('predastore_metadata_fenced', '1 while the metadata stream is not trusted');
    this.#gauge.set(view.fence === '' ? 0 : 1);
  }

  get fenced(): boolean {
    return this.#view.fence !== '';
  }

  /** Sequence of the last message in our view. */
  get applied(): number {
    return this.#view.position.applied;
  }

  /** Whether the view follows the stream with this creation time. */
  pictures(created: string): boolean {
    return this.#view.stream === created;
  }

  throwIfFenced(): void {
    if (this.fenced) throw new PredastoreError('metadata-fenced', `metadata is fenced: ${this.#view.fence}`);
  }

  /** After an append: a new message cannot have a sequence that the view had passed before it was sent. */
  async check(sequence: number, appliedBefore: number): Promise<void> {
    if (sequence <= appliedBefore)
      await this.fence(
        `the stream went backwards: it assigned sequence ${sequence}, but the view is at ${appliedBefore}`,
      );
    // A concurrent append may have raised the fence.
    this.throwIfFenced();
  }

  /** At the beginning of a session: is it the stream that the view follows? Fences the node if not. */
  async isSame(state: StreamState): Promise<boolean> {
    if (this.fenced) return false;
    if (this.#view.stream === '') await this.#view.adopt(state.created);
    if (this.#view.stream === state.created) return true;
    await this.fence(
      `the stream was recreated at ${state.created}, but the view follows the one created at ${this.#view.stream}`,
    );
    return false;
  }

  async fence(reason: string): Promise<void> {
    if (this.fenced) return;
    this.#gauge.set(1);
    this.#logger.error('metadata is fenced: acknowledged records are missing from the stream', { reason });
    await this.#view.raiseFence(reason);
  }
}
