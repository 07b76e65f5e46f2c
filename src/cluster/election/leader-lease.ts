// Elects the event publisher and, under other keys, the replicator and the webhook dispatcher. One KV record
// holds both the lease and the leader's checkpoint.
//
// Invariants:
//   1. The leader rewrites the record with its checkpoint every LEASE_RENEW_MS, and its successor resumes
//      there. A restarted node takes over its own lease at once, because only one process can use a data
//      directory.
//   2. A leader whose write conflicts has lost the lease and stops. Two overlapping publishers send the same
//      message ids in the same order, so JetStream drops the duplicates.
//   3. While a checkpoint leaves nothing to do, no node reads or renews the lease, and it may expire.
//   4. With a `connection`, a candidate also takes the lease of a holder that has failed or is silent
//      (holder-probe.ts). By invariant 2 that loses nothing if the holder was only busy.

import { leaseStore, KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { untilTickMs, type Clock } from '../../base/platform/clock.ts';
import { KvLease, type LeaseStore } from '../../base/platform/kv-lease.ts';
import type { Logger } from '../../base/platform/log.ts';
import { DONE, Task } from '../../base/platform/task.ts';
import { count, fields, firstVersion, flag, parsed, text } from '../../contracts/stored-fields.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import { HolderProbe, type ProbeConnection } from './holder-probe.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { BusConnection } from '../../net/bus/connection.ts';

/** How often the lease is renewed and the position is stored. */
export const LEASE_RENEW_MS = 4_000;
const LEASE_MS = 16_000;
const POLL_MS = 2_000;
/** While there is work and the holder can be probed. */
const PROBING_POLL_MS = 1_000;
const PUBLISHER = 'publisher';
const VERSION = 1;
const recordFields = fields({ v: firstVersion, active: flag, sequence: count }, { holder: text });

/** Sequence of the metadata stream up to which every event is in the event stream. */
export interface EventPosition {
  /** Whether any bucket had notifications at that sequence. */
  readonly active: boolean;
  readonly sequence: number;
}

type IdleCheck = (position: EventPosition) => boolean;

/** Holds the leases of events, webhooks and replication. `nats kv get s3_events publisher` shows one. */
export function leaseBucket(
  connection: BusConnection,
  { clock, random }: Pick<Runtime, 'clock' | 'random'>,
): KvBucket {
  const limits = { messageBytesMax: 4 * 1024, bytesMax: 1024 * 1024 };
  const settings = { bucket: 's3_events', replicasLike: METADATA_STREAM, ...limits };
  return new KvBucket({ connection, settings, clock, random });
}

export interface LeaseParts {
  readonly values: KvBucket;
  readonly clock: Clock;
  /** Identifies this process: the node id, a dot, and a value that is new at each start. */
  readonly holder: string;
  /** The key of the lease. Default: that of the event publisher. */
  readonly key?: string;
  /** For probing the holder. Without it, a successor waits until the lease has expired. */
  readonly connection?: ProbeConnection;
}

export class LeaderLease {
  readonly #parts: LeaseParts;
  readonly #store: LeaseStore<Uint8Array>;
  readonly #lease: KvLease<Uint8Array>;
  readonly #probe: HolderProbe | undefined;

  constructor(parts: LeaseParts) {
    this.#parts = parts;
    this.#store = leaseStore(parts.values, parts.key ?? PUBLISHER);
    this.#lease = new KvLease(this.#store, parts.clock, LEASE_MS);
    this.#probe = parts.connection && new HolderProbe(parts.connection, parts.clock);
  }

  /**
   * Waits for the lease and resolves with the checkpoint to resume at, or undefined when `signal` fires.
   * Nothing is sent while `isIdle` holds for the last checkpoint that this node has seen.
   */
  async take(signal: AbortSignal, isIdle: IdleCheck = () => false): Promise<EventPosition | undefined> {
    this.#probe?.answerAs(this.#parts.holder, signal);
    let wasIdle = false;
    while (!signal.aborted) {
      const known = this.#lease.record;
      const isIdleNow = known !== undefined && isIdle(recordIn(known));
      wasIdle ||= isIdleNow;
      const position = isIdleNow ? undefined : await this.#tryToTake(wasIdle);
      if (position !== undefined) return position;
      const pollMs = isIdleNow || this.#probe === undefined ? POLL_MS : PROBING_POLL_MS;
      await this.#parts.clock.sleep(untilTickMs(this.#parts.clock, pollMs), signal);
    }
    return undefined;
  }

  async #tryToTake(wasIdle: boolean): Promise<EventPosition | undefined> {
    const own = this.#parts.holder;
    const probed = recordIn(this.#lease.record).holder;
    // The poll may have to wait for an election, which the same silence has caused.
    const [hasExpired, isGone] = await Promise.all([this.#lease.poll(), this.#probe?.isGone(probed)]);
    const { holder, ...position } = recordIn(this.#lease.record);
    // A process that was not idle has failed. It leaves its lease to another node until it expires.
    const isOwn = holder === own ? wasIdle : nodeOf(holder) === nodeOf(own);
    const isFree = hasExpired || (isGone === true && holder === probed && holder !== own);
    if (this.#probe !== undefined) this.#probe.hasFailed = holder === own && !isOwn && !isFree;
    return (isFree || isOwn) && (await this.hold(position)) ? position : undefined;
  }

  /** Takes the lease from any holder, and resolves with the checkpoint. No other node may be connected. */
  async seize(): Promise<EventPosition> {
    for (;;) {
      await this.#lease.poll();
      const { active, sequence } = recordIn(this.#lease.record);
      if (await this.hold({ active, sequence })) return { active, sequence };
    }
  }

  /** The checkpoint that the leader, whichever node that is, wrote last. */
  async position(): Promise<EventPosition> {
    return recordIn((await this.#store.get())?.record);
  }

  /**
   * Renews the lease with the current `position` until `signal` fires, there is no position, or another node
   * has the lease. `leader` names the holder's role.
   */
  renew(
    leader: 'event publisher' | 'webhook dispatcher',
    position: () => EventPosition | undefined,
    { signal, logger, onLost }: { signal: AbortSignal; logger: Logger; onLost?: () => void },
  ): Promise<void> {
    return new Task({
      name: `renewing the lease of the ${leader}`,
      clock: this.#parts.clock,
      signal,
      everyMs: LEASE_RENEW_MS,
      step: async () => {
        const current = position();
        if (current === undefined) return DONE;
        if (await this.hold(current)) return undefined;
        onLost?.();
        return DONE;
      },
      onFailure: (reason) => logger.warn(`the lease of the ${leader} was not renewed`, { reason }),
    }).run();
  }

  /** Renews the lease and stores the checkpoint. Resolves with false if another node has the lease. */
  hold(position: EventPosition): Promise<boolean> {
    return this.#lease.write(encode(this.#parts.holder, position));
  }
}

/**
 * The sequence up to which the publisher no longer needs the metadata stream. An inactive position counts
 * too: it advances at every renewal, and the record of the first notified bucket may lie behind it.
 */
export async function publishedSequence(values: KvBucket): Promise<number> {
  return recordIn((await values.read(PUBLISHER))?.payload).sequence;
}

/**
 * Fits the position to a restored metadata stream that begins after `upTo`. A later position would skip new
 * commits. An inactive one would wait for bucket records that are no longer in the stream.
 *
 * The publisher reports what lies between the position and `upTo` as lost. So a lost position stays zero, and
 * a stream that `isCarriedOver`, whose events were published first, continues at `upTo`.
 */
export async function resumePublisherAt(
  values: KvBucket,
  self: NodeId,
  upTo: number,
  isCarriedOver = false,
): Promise<void> {
  for (;;) {
    const last = await values.read(PUBLISHER);
    const { active, sequence } = recordIn(last?.payload);
    const isComplete = isCarriedOver || (last !== undefined && !active);
    const position = { active: true, sequence: isComplete ? upTo : Math.min(sequence, upTo) };
    const value = encode(`${self}.restore`, position);
    const outcome = await values.write({ key: PUBLISHER, value, expectedSequence: last?.sequence ?? 0 });
    if (outcome.kind === 'written') return;
  }
}

function encode(holder: string, position: EventPosition): Buffer {
  return Buffer.from(JSON.stringify({ v: VERSION, holder, ...position }));
}

function nodeOf(holder: string): string {
  return holder.split('.', 1)[0] ?? '';
}

/**
 * An unreadable record counts as absent, so every event since the configurations were made is published
 * again.
 */
function recordIn(payload: Uint8Array | undefined): EventPosition & { readonly holder: string } {
  const { holder = '', active = false, sequence = 0 } = parsed(recordFields, payload) ?? {};
  return { holder, active, sequence };
}
