// A client of the change feed for the simulation. It lists once, then polls a random node each time, and lists again only if its position
// expires. Each listing and each poll is compared with what the stream was given.

import { isS3Error } from '../../../src/contracts/s3-errors.ts';
import { isPredastoreError } from '../../../src/base/core/errors.ts';
import { METADATA_STREAM, parseSubject } from '../../../src/metadata/subjects.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { ChangeFeed } from '../../../src/s3/watch/change-feed.ts';
import { PositionTokens } from '../../../src/s3/watch/position-tokens.ts';

const tokens = new PositionTokens(Buffer.alloc(32));
const WAIT_MS = 2_000;
/** After this the client tries another node, because this one may be frozen. */
const SILENCE_MS = 4_000;
const CATCH_UP_LIMIT_MS = 120_000;
/** Node 1 keeps hardly any recent messages, so it often reads from the stream. */
const RECENT_BYTES = [200, 2_000, 1_000_000];

export class WatchedBucket {
  readonly counts = { listings: 0, changes: 0, streamReads: 0 };
  readonly #world;
  readonly #bucket;
  readonly #chance;
  readonly #feeds = new WeakMap();
  /** The size of each object, which is also its value. */
  #mirror = new Map();
  #position: { token: string; sequence: number } | undefined;

  constructor(world, name: string, chance) {
    this.#world = world;
    this.#bucket = { id: name, name };
    this.#chance = chance;
  }

  /** Runs until `isQuiet`, and then until the mirror has every change. */
  async run(isQuiet: () => boolean): Promise<void> {
    const { time, violations } = this.#world;
    while (!isQuiet()) await this.#step();
    const deadlineMs = time.nowMs + CATCH_UP_LIMIT_MS;
    while (this.#position === undefined || this.#committed(this.#position.sequence, Infinity).length > 0) {
      if (time.nowMs > deadlineMs) return void violations.push('the mirror does not catch up');
      await this.#step();
    }
    this.#compare('the mirror', [...this.#mirror].sort(), this.#stateAt(Infinity));
  }

  async #step(): Promise<void> {
    const { time, nodes, violations } = this.#world;
    // A rare long pause lets truncation pass the position.
    await time.sleep(this.#chance.integer(1, this.#chance.chance(0.02) ? 30_000 : 400));
    const node = this.#chance.pick(nodes);
    if (node.plane === undefined) return;
    try {
      const work = this.#position === undefined ? this.#list(node) : this.#poll(node, this.#position);
      const accept = await Promise.race([work, node.process.ended, time.sleep(SILENCE_MS)]);
      if (typeof accept === 'function') accept();
    } catch (error) {
      if (isS3Error(error) && error.code === 'PositionExpired') this.#position = undefined;
      else if (isS3Error(error) ? error.status !== 503 : !isPredastoreError(error) || !error.retryable)
        violations.push(`the watcher failed: ${error.stack}`);
    }
  }

  /** Resolves with a function that takes the reply, so that a late reply changes nothing. */
  async #list(node) {
    const { plane } = node;
    const feed = this.#feedOf(node);
    const query = { bucketId: this.#bucket.id, prefix: '', delimiter: '', after: '', limit: 1_000 };
    const { entries, position } = await plane.objects.list(query);
    return () => {
      this.counts.listings += 1;
      this.#mirror = new Map(entries.map(({ object }) => [object.key, object.record.size]));
      this.#position = { token: feed.positionOf(this.#bucket, position), sequence: position.sequence };
      this.#compare(
        `the listing at ${position.sequence}`,
        [...this.#mirror].sort(),
        this.#stateAt(position.sequence),
      );
    };
  }

  async #poll(node, since) {
    const scope = { stream: node.plane.messages.stream, bucket: this.#bucket };
    const { changes, position } = await this.#feedOf(node).poll({
      ...{ bucket: this.#bucket, prefix: '', includesVersions: false, limit: this.#chance.pick([2, 1_000]) },
      ...{
        since: since.token,
        waitMs: WAIT_MS,
        account: '',
        accessKeyId: '',
        signal: new AbortController().signal,
      },
    });
    return () => {
      const { sequence } = tokens.decode(position, scope);
      const seen = changes.map(({ change }) => [change.key, change.record?.size]);
      this.#compare(
        `the poll from ${since.sequence} to ${sequence}`,
        seen,
        this.#committed(since.sequence, sequence),
      );
      applyTo(this.#mirror, seen);
      this.counts.changes += seen.length;
      this.#position = { token: position, sequence };
    };
  }

  #feedOf({ id, plane, process }): ChangeFeed {
    if (!this.#feeds.has(plane)) {
      const reads = { add: () => (this.counts.streamReads += 1) };
      const metrics = {
        ...noMetrics,
        counter: (name) => (name.includes('reads') ? reads : noMetrics.counter(name, '')),
      };
      const parts = {
        metadata: plane,
        tokens,
        clock: process.clock,
        metrics,
        recentBytesMax: RECENT_BYTES[id - 1],
      };
      this.#feeds.set(plane, new ChangeFeed(parts));
    }
    return this.#feeds.get(plane);
  }

  /** The key and the size of each change of an object after `after`, up to `upTo`. */
  #committed(after: number, upTo: number) {
    return this.#world.servers.committed(METADATA_STREAM, after, upTo).flatMap(({ subject, payload }) => {
      const name = parseSubject(subject);
      if (name.kind !== 'object') return [];
      return [[name.key.toString(), payload.length === 0 ? undefined : JSON.parse(payload.toString()).size]];
    });
  }

  #stateAt(sequence: number) {
    return [...applyTo(new Map(), this.#committed(0, sequence))].sort();
  }

  #compare(what: string, found, expected): void {
    const [ours, theirs] = [JSON.stringify(found), JSON.stringify(expected)];
    if (ours !== theirs) this.#world.violations.push(`${what} has ${ours}, not ${theirs}`);
  }
}

function applyTo(sizes, changes) {
  for (const [key, size] of changes)
    if (size === undefined) sizes.delete(key);
    else sizes.set(key, size);
  return sizes;
}
