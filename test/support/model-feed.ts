// The feed of a node's view over a modelled stream. What it was given is in memory only.

import { ViewFeed } from '../../src/metadata/log/view-feed.ts';
import { decodeTruncation } from '../../src/metadata/records/record-codec.ts';
import { TRUNCATION_SUBJECT } from '../../src/metadata/subjects.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';

export class ModelFeed {
  readonly feed: ViewFeed;
  readonly rows = new Map();
  readonly view = {
    position: { applied: 0, safe: 0 },
    truncatedTo: 0,
    reclaim: { length: 0 },
    throwIfUnusable: () => undefined,
    requireWritable: () => undefined,
    recordAt: (subject) => this.rows.get(subject),
    apply: async ({ messages, applied, safe }) => {
      for (const { subject, payload: record, sequence: revision } of messages)
        if (record.length === 0) this.rows.delete(subject);
        else this.rows.set(subject, { record, revision });
      this.view.position = { applied, safe };
    },
  };
  #fence = 0;
  #safe = 0;

  constructor(clock) {
    this.feed = new ViewFeed({ view: this.view, clock, logger: silentLogger, metrics: noMetrics } as never);
  }

  /** Is delivered up to `most` of the messages that the stream still has, and that it lacks. `last`: how far the stream goes. */
  follow(kept, last, most = Infinity) {
    const before = this.feed.position;
    const messages = kept.filter(({ sequence }) => sequence > before).slice(0, most);
    const applied = messages.at(-1)?.sequence ?? before;
    if (applied === before) return;
    if (messages.length < applied - before) this.#fence = last;
    if (applied >= this.#fence) this.#safe = applied;
    for (const { subject, payload } of messages)
      if (subject === TRUNCATION_SUBJECT) this.view.truncatedTo = decodeTruncation(Buffer.from(payload));
    void this.feed.apply({ messages, applied, safe: this.#safe });
  }
}
