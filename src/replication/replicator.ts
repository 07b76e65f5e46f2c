// Copies new versions of replicated buckets to other sites: one node of the cluster at a time.
//
//   1. The records say what is owed (`replication: PENDING`). Whoever has the lease follows the stream of metadata, and looks through the
//      buckets at first and every hour; what is found goes into a backlog of limited size.
//   2. A version counts as copied only when the other site said so; whatever breaks before is copied again, under the same version.
//   3. Each site has its own line (site-line.ts): one that does not answer costs neither writes nor the others anything.

import { setMaxListeners } from 'node:events';
import type { BusConnection } from '../bus/connection.ts';
import type { StreamAdmin } from '../bus/stream-admin.ts';
import type { TailMessage } from '../bus/stream-session.ts';
import { StreamTail } from '../bus/stream-tail.ts';
import type { BucketRecord } from '../contracts/records.ts';
import { messageOf } from '../core/errors.ts';
import { LEASE_RENEW_MS, type PublisherLease } from '../events/publisher-lease.ts';
import type { MetadataStore } from '../metadata/metadata-store.ts';
import { decodeSummary } from '../metadata/records/record-codec.ts';
import { METADATA_STREAM, METADATA_SUBJECTS, parseSubject } from '../metadata/subjects.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import type { Random } from '../platform/random.ts';
import { supervise } from '../platform/supervise.ts';
import type { ReplicationReport } from './replication-report.ts';
import { foundKey, versionsOf, type SiteLine } from './site-line.ts';

const PAGE = 1000;
const AFTER_FAILURE_MS = 1_000;
/** Whatever the stream did not tell is found then. */
const LOOK_EVERY_MS = 3_600_000;
/** In no text of a JSON document are these quotes bare. */
const OWED_TEXTS = ['"replication":"PENDING"', '"state":"CHANGED"'];

export interface ReplicatorParts {
  /** One for each site. */
  readonly linesOf: (bucketOf: (id: string) => Promise<BucketRecord | undefined>) => readonly SiteLine[];
  readonly connection: BusConnection;
  readonly admin: () => Promise<StreamAdmin>;
  readonly metadata: Pick<MetadataStore, 'buckets' | 'versions'>;
  readonly lease: PublisherLease;
  readonly isPaused: () => Promise<boolean>;
  /** Changes whenever an operator wants to know whether everything is there. */
  readonly doubt: () => Promise<number>;
  readonly report: ReplicationReport;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export class Replicator {
  readonly #parts: ReplicatorParts;
  readonly #lines: readonly SiteLine[];
  readonly #stopping = new AbortController();
  /** By id. */
  #buckets: ReadonlyMap<string, BucketRecord> = new Map();
  #rules = '';
  #isLooking = false;
  /** Wishes to have the copies looked at: the last one that was heard, and the last one with nothing left to do. */
  #heardDoubt = 0;
  #answeredDoubt = 0;
  #isDoubted = false;
  #lookedMs = -Infinity;
  #running: Promise<void> = Promise.resolve();

  constructor(parts: ReplicatorParts) {
    this.#parts = parts;
    this.#lines = parts.linesOf((id) => this.#bucketOf(id));
    parts.report.watch(this.#lines.map(({ backlog }) => backlog));
  }

  start(): void {
    this.#running = this.#run();
    supervise(this.#running, this.#parts.log, 'copying to other sites');
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, log, lease } = this.#parts;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        const position = await lease.take(signal);
        if (position === undefined) return;
        this.#answeredDoubt = position.sequence;
        await this.#serve();
      } catch (error) {
        log.warn('copying to other sites was interrupted', { reason: messageOf(error) });
        await clock.sleep(AFTER_FAILURE_MS, signal);
      }
    }
  }

  /** As long as the lease is ours. */
  async #serve(): Promise<void> {
    const { lease, report } = this.#parts;
    const ending = new AbortController();
    // Every worker listens.
    setMaxListeners(0, ending.signal);
    const end = (): void => ending.abort();
    this.#stopping.signal.addEventListener('abort', end, { once: true });
    this.#lookedMs = -Infinity;
    let work: Promise<unknown> = Promise.resolve();
    let isAtWork = false;
    this.#heardDoubt = this.#answeredDoubt;
    try {
      while (!ending.signal.aborted && (await lease.hold({ active: true, sequence: this.#answeredDoubt }))) {
        const isPaused = await this.#parts.isPaused();
        report.lead(isPaused);
        if (isPaused && isAtWork) return;
        if (!isPaused && (await this.#refresh()) > 0) {
          if (!isAtWork)
            work = Promise.all([
              this.#orEnd(end, () => this.#follow(ending.signal)),
              ...this.#lines.map((line) => this.#orEnd(end, () => line.serve(ending.signal))),
            ]);
          isAtWork = true;
          await this.#lookAround(ending.signal);
        }
        await this.#parts.clock.sleep(LEASE_RENEW_MS, ending.signal);
      }
    } finally {
      end();
      await work;
      report.leave();
      this.#stopping.signal.removeEventListener('abort', end);
    }
  }

  /** Reads which buckets are copied; other rules than before ask for a look. */
  async #refresh(): Promise<number> {
    const all = await this.#parts.metadata.buckets.list();
    const ruled = all
      .map(({ record }) => record)
      .filter(({ settings }) => settings?.replication !== undefined);
    const rules = JSON.stringify(ruled.map(({ id, settings }) => [id, settings?.replication]));
    if (rules !== this.#rules) this.#lookedMs = -Infinity;
    this.#rules = rules;
    this.#buckets = new Map(ruled.map((record) => [record.id, record]));
    return ruled.length;
  }

  async #bucketOf(id: string): Promise<BucketRecord | undefined> {
    // The rule may be younger than the last refreshment.
    if (!this.#buckets.has(id)) await this.#refresh();
    return this.#buckets.get(id);
  }

  /** The lease remembers which wish is answered: one that comes while nobody copies, or before a crash, is heard by the next node. */
  async #lookAround(signal: AbortSignal): Promise<void> {
    const isIdle =
      !this.#isLooking && !this.#isDoubted && this.#lines.every(({ backlog }) => backlog.size === 0);
    if (isIdle) this.#answeredDoubt = this.#heardDoubt;
    const doubt = await this.#parts.doubt();
    this.#lookWhenDue(signal, doubt !== this.#heardDoubt);
    this.#heardDoubt = doubt;
  }

  /** One look at a time; one that breaks off is made again. */
  #lookWhenDue(signal: AbortSignal, isDoubted: boolean): void {
    const { clock, log } = this.#parts;
    this.#isDoubted ||= isDoubted;
    const isDue = this.#isDoubted || clock.monotonicMs() - this.#lookedMs >= LOOK_EVERY_MS;
    if (this.#isLooking || !isDue) return;
    this.#isLooking = true;
    this.#lookedMs = clock.monotonicMs();
    const doubted = this.#isDoubted;
    this.#isDoubted = false;
    const looking = Promise.all(this.#lines.map((line) => this.#look(line, signal, doubted)))
      .catch((error: unknown) => {
        this.#lookedMs = -Infinity;
        this.#isDoubted ||= doubted;
        throw error;
      })
      .finally(() => {
        this.#isLooking = false;
      });
    supervise(looking, log, 'looking for versions to copy');
  }

  /** For each site by itself: one whose backlog is full has it wait. */
  async #look(line: SiteLine, signal: AbortSignal, isDoubted: boolean): Promise<void> {
    for (const [bucketId, bucket] of this.#buckets) {
      if (!line.serves(bucket)) continue;
      const query = { bucketId, prefix: '', limit: PAGE };
      for await (const version of versionsOf(this.#parts.metadata, query, signal)) {
        const wanted = line.wanted(bucket, version, isDoubted);
        if (wanted.length > 0)
          await line.backlog.push({ ...foundKey(bucketId, version, wanted), isDoubted }, signal);
      }
    }
  }

  /** Without the stream, for one, nothing new is found: the lease goes on to whoever has it. */
  async #orEnd(end: () => void, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.#parts.log.warn('copying to other sites ends here', { reason: messageOf(error) });
      end();
    }
  }

  /** Finds what is committed from now on. What has no room in the backlog is left to the next look. */
  async #follow(signal: AbortSignal): Promise<void> {
    const { connection, admin, clock, random, log } = this.#parts;
    const stream = await admin();
    const sequence = (await stream.state(METADATA_STREAM))?.lastSequence ?? 0;
    const tail = new StreamTail({
      connection,
      admin: stream,
      clock,
      random,
      logger: log,
      stream: METADATA_STREAM,
      filter: METADATA_SUBJECTS,
      name: 'replication',
      start: { applied: sequence, safe: sequence },
      follower: {
        accept: (_state, position) => Promise.resolve(signal.aborted ? undefined : position),
        apply: ({ messages }) => {
          for (const message of messages) this.#note(message);
          return Promise.resolve();
        },
      },
    });
    const stop = (): void => supervise(tail.stop(), log, 'ending the tail of replication');
    signal.addEventListener('abort', stop, { once: true });
    await tail.run();
    signal.removeEventListener('abort', stop);
  }

  #note({ subject, payload }: TailMessage): void {
    const text = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
    if (!OWED_TEXTS.some((owed) => text.includes(owed))) return;
    const name = parseSubject(subject);
    if (name.kind !== 'object' && name.kind !== 'version') return;
    const { bucketId } = name;
    const bucket = this.#buckets.get(bucketId);
    const version = { key: name.key.toString('utf8'), record: decodeSummary(payload) };
    for (const line of this.#lines) {
      if (bucket !== undefined && !line.serves(bucket)) continue;
      // The rule may be younger than what we know of the bucket: whoever takes the key looks again.
      const wanted = bucket === undefined ? [] : line.wanted(bucket, version, false);
      if (!line.backlog.add(foundKey(bucketId, version, wanted))) this.#lookedMs = -Infinity;
    }
  }
}
