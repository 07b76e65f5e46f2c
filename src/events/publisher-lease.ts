// The lease that elects the event publisher. One KV record, updated by compare-and-set, holds both the lease
// and the publisher's checkpoint. Replication uses the same class with its own key.
//
// Invariants:
//   1. The holder rewrites the record with its checkpoint every LEASE_RENEW_MS. A node that sees the record
//      unchanged for LEASE_MS on its own monotonic clock takes the lease and resumes at that checkpoint. A
//      restarted node takes over its own lease at once, because only one process can use a data directory.
//   2. A holder whose write conflicts has lost the lease and stops. Two overlapping holders publish the same
//      message ids in the same order, so JetStream drops the duplicates.

import type { StreamSettings } from '../bus/jetstream/stream-admin.ts';
import type { KvBucket } from '../bus/jetstream/kv-bucket.ts';
import type { NodeId } from '../core/ids.ts';
import type { Clock } from '../platform/clock.ts';
import { LeaseWatch } from '../platform/lease-watch.ts';

/** How often the position is written down while it moves, and the lease is renewed. */
export const LEASE_RENEW_MS = 4_000;
const LEASE_MS = 16_000;
const LOOK_AGAIN_MS = 2_000;
const PUBLISHER = 'publisher';
/** To NATS tools a KV bucket: `nats kv get s3_events publisher`. */
export const LEASE_PREFIX = '$KV.s3_events.';
const VERSION = 1;

/** Sequence of the metadata stream up to which every event is in the event stream. */
export interface EventPosition {
  /** Whether any bucket was notified there. */
  readonly active: boolean;
  readonly sequence: number;
}

export function leaseSettings(replicas: number): StreamSettings {
  return {
    name: 'KV_s3_events',
    subjects: [`${LEASE_PREFIX}>`],
    replicas,
    purpose: 'key-value',
    history: 1,
    messageBytesMax: 4 * 1024,
    duplicateWindowMs: 30_000,
    consumersMax: 16,
    bytesMax: 1024 * 1024,
  };
}

export interface LeaseParts {
  readonly values: KvBucket;
  readonly clock: Clock;
  /** Names this process: the node, a dot, and something new for each start. */
  readonly holder: string;
  /** Whose lease it is; absent: that of the publisher. */
  readonly key?: string;
}

export class PublisherLease {
  readonly #parts: LeaseParts;
  #revision = 0;

  constructor(parts: LeaseParts) {
    this.#parts = parts;
  }

  /**
   * Waits until the lease is ours; resolves with the position to go on from, undefined when `signal` fires.
   */
  async take(signal: AbortSignal): Promise<EventPosition | undefined> {
    const { clock, values, key = PUBLISHER } = this.#parts;
    const watch = new LeaseWatch(clock, LEASE_MS);
    while (!signal.aborted) {
      const last = await values.read(key);
      const revision = last?.sequence ?? 0;
      const { holder, ...position } = recordIn(last?.payload);
      if (revision === 0 || this.#wasOurs(holder) || watch.hasEnded(revision)) {
        this.#revision = revision;
        if (await this.hold(position)) return position;
      }
      await clock.sleep(LOOK_AGAIN_MS, signal);
    }
    return undefined;
  }

  /** The position that the holder, whichever node that is, wrote last. */
  async position(): Promise<EventPosition> {
    const { values, key = PUBLISHER } = this.#parts;
    return recordIn((await values.read(key))?.payload);
  }

  #wasOurs(holder: string): boolean {
    const { holder: own } = this.#parts;
    return holder !== own && nodeOf(holder) === nodeOf(own);
  }

  /** Renews the lease and writes the position down; false when another node has it. */
  async hold(position: EventPosition): Promise<boolean> {
    const { values, holder, key = PUBLISHER } = this.#parts;
    const value = Buffer.from(JSON.stringify({ v: VERSION, holder, ...position }));
    const outcome = await values.write({ key, value, expectedSequence: this.#revision });
    if (outcome.kind === 'conflict') return false;
    this.#revision = outcome.sequence;
    return true;
  }
}

/**
 * Up to where the publisher needs the metadata stream no more. An inactive position counts too: it advances
 * at every renewal, and the record of the first notified bucket may lie behind it.
 */
export async function publishedSequence(values: KvBucket): Promise<number> {
  return recordIn((await values.read(PUBLISHER))?.payload).sequence;
}

/**
 * Fits the position to a restored metadata stream that begins after `upTo`. A later position would skip new
 * commits. An inactive one would wait for bucket records that are no longer in the stream.
 */
export async function resumePublisherAt(values: KvBucket, self: NodeId, upTo: number): Promise<void> {
  for (;;) {
    const last = await values.read(PUBLISHER);
    const { active, sequence } = recordIn(last?.payload);
    const position = { active: true, sequence: active ? Math.min(sequence, upTo) : upTo };
    const value = Buffer.from(JSON.stringify({ v: VERSION, holder: `${self}.restore`, ...position }));
    const outcome = await values.write({ key: PUBLISHER, value, expectedSequence: last?.sequence ?? 0 });
    if (outcome.kind === 'written') return;
  }
}

function nodeOf(holder: string): string {
  return holder.split('.', 1)[0] ?? '';
}

/**
 * A record that does not read counts as none: every event since the configurations were made is then
 * published again.
 */
function recordIn(payload: Uint8Array | undefined): EventPosition & { readonly holder: string } {
  const none = { holder: '', active: false, sequence: 0 };
  if (payload === undefined || payload.length === 0) return none;
  try {
    const { v, holder, active, sequence } = JSON.parse(Buffer.from(payload).toString('utf8')) as Record<
      string,
      unknown
    >;
    if (v !== VERSION || typeof active !== 'boolean' || typeof sequence !== 'number') return none;
    return { holder: typeof holder === 'string' ? holder : '', active, sequence };
  } catch {
    return none;
  }
}
