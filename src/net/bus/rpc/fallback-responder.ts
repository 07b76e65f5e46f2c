// Responds on a subject that belongs to another service, but only while that service does not respond.
//
// One process of the queue group receives a request and sends a probe to the same subject, with a header that
// makes other fallback responders ignore it. If the probe gets a response, the owner is running and the
// request is left to it. The result is cached for PROBE_CACHE_MS.

import { headers, type Msg, type Subscription } from '@nats-io/transport-node';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { supervise } from '../../../base/platform/task.ts';
import { isReplySubject } from '../body/body-stream.ts';
import type { BusConnection } from '../connection.ts';

export interface FallbackResponderOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly connection: BusConnection;
  readonly subject: string;
  readonly queueGroup: string;
  readonly document: () => object;
}

const PROBE_HEADER = 'Predastore-Probe';
/** How long the owner has for its answer. */
const OWNER_TIMEOUT_MS = 250;
const PROBE_CACHE_MS = 5_000;

export class FallbackResponder {
  readonly #parts: FallbackResponderOptions;
  #subscription: Subscription | undefined;
  #found: { readonly owned: Promise<boolean>; readonly sinceMs: number } | undefined;

  constructor(parts: FallbackResponderOptions) {
    this.#parts = parts;
  }

  start(): void {
    const { connection, subject, queueGroup, logger } = this.#parts;
    this.#subscription = connection.subscribe(subject, {
      queue: queueGroup,
      onMessage: (msg) => {
        if (msg.headers?.has(PROBE_HEADER) === true || !isReplySubject(msg.reply)) return;
        supervise(this.#answer(msg), logger, `answering ${subject}`);
      },
    });
  }

  stop(): Promise<void> {
    this.#subscription?.unsubscribe();
    return Promise.resolve();
  }

  async #answer(msg: Msg): Promise<void> {
    if (await this.#isOwned()) return;
    msg.respond(JSON.stringify(this.#parts.document()));
  }

  /** Concurrent requests share one probe, so a flood costs only one probe every few seconds. */
  #isOwned(): Promise<boolean> {
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.#found === undefined || nowMs - this.#found.sinceMs > PROBE_CACHE_MS) {
      this.#found = { owned: this.#ask(), sinceMs: nowMs };
    }
    return this.#found.owned;
  }

  async #ask(): Promise<boolean> {
    const { connection, subject } = this.#parts;
    const marked = headers();
    marked.set(PROBE_HEADER, '1');
    try {
      await connection.request(subject, '', { timeout: OWNER_TIMEOUT_MS, headers: marked });
      return true;
    } catch {
      return false; // no other node is there, or none answers in time
    }
  }
}
