// A client that takes, reads and deletes snapshots of a bucket while other clients write to it.
//
// It checks three promises:
//   1. Each key of a snapshot has a value that a read during CreateSnapshot could have returned. The
//      linearizability check of the key's history decides that.
//   2. There is one moment at which all keys could have had those values together.
//   3. Every listing of a snapshot, through any node and at any later time, is the same, and the bytes of
//      its objects are those that were written.

import type { RegisterEvent } from '../consistency/register-history.ts';
import type { SeededChance } from '../seeded-chance.ts';
import { CallLog, pause, textOf, type Actor, type CallLogOptions } from './call-log.ts';
import { field } from './inventory.ts';
import type { WatchedKeys } from './watched-keys.ts';

const INTERVAL_MS = 1_500;
/** More would fill the small disks of the long runs. */
const HELD_MAX = 6;

export interface SnapshotWorkloadOptions extends CallLogOptions {
  readonly bucket: string;
  readonly keys: WatchedKeys;
  readonly chance: SeededChance;
}

interface Snapshot {
  readonly name: string;
  readonly beganAt: number;
  /** When a reply first showed the snapshot, and its derived bucket name. Absent: it may not exist. */
  seen?: { readonly at: number; readonly alias: string };
  /** The ETag of each key in the first complete listing. */
  listing?: ReadonlyMap<string, string>;
}

export class SnapshotWorkload {
  readonly calls: CallLog;
  readonly #options: SnapshotWorkloadOptions;
  readonly #all: Snapshot[] = [];
  readonly #held: Snapshot[] = [];
  #stopping = false;
  #running: Promise<void> = Promise.resolve();

  constructor(options: SnapshotWorkloadOptions) {
    this.#options = options;
    this.calls = new CallLog(options);
  }

  /** The snapshots whose content was compared with the history. */
  get verified(): number {
    return this.#all.filter(({ listing }) => listing !== undefined).length;
  }

  start(): void {
    this.#running = this.#work();
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#running;
  }

  /** For a healed cluster. Adds the content of the snapshots to the histories of the keys. */
  async audit(): Promise<void> {
    const read = new Set<string>();
    for (const snapshot of this.#held) {
      await this.calls.definite(() => this.#find(this.#actor(), snapshot), `finding ${snapshot.name}`);
      if (snapshot.seen === undefined) continue;
      for (const gateway of this.#options.wires.keys()) {
        const compare = () => this.#compare({ by: `audit via ${gateway + 1}`, gateway }, snapshot);
        await this.calls.definite(compare, `listing ${snapshot.name}`);
      }
      for (const [key, tag] of snapshot.listing ?? []) {
        if (read.has(`${key} ${tag}`)) continue;
        read.add(`${key} ${tag}`);
        await this.calls.definite(() => this.#read(snapshot, key, tag), `GET ${key} of ${snapshot.name}`);
      }
    }
    for (const snapshot of this.#all) this.#record(snapshot);
  }

  verdict(): readonly string[] {
    return this.calls.violations;
  }

  async #work(): Promise<void> {
    const { chance } = this.#options;
    while (!this.#stopping) {
      const snapshot = await this.#create();
      if (await this.#find(this.#actor(), snapshot)) await this.#compare(this.#actor(), snapshot);
      await this.#compare(this.#actor(), chance.pick(this.#held));
      // The oldest stays to the end.
      if (this.#held.length > HELD_MAX) await this.#delete(chance.integer(1, HELD_MAX - 1));
      await pause(INTERVAL_MS * 2 * chance.fraction());
    }
  }

  #actor(): Actor {
    const gateway = this.#options.chance.integer(0, this.#options.wires.length - 1);
    return { by: `snapshots via ${gateway + 1}`, gateway };
  }

  #wrong({ name }: Snapshot, what: string): void {
    this.calls.violations.push(`snapshot ${name}: ${what}`);
  }

  async #create(): Promise<Snapshot> {
    const snapshot: Snapshot = { name: `storm-${this.#all.length + 1}`, beganAt: performance.now() };
    this.#all.push(snapshot);
    this.#held.push(snapshot);
    const query = { snapshots: '', buckets: this.#options.bucket, name: snapshot.name };
    const reply = await this.calls.send(this.#actor(), 'create snapshot', {
      method: 'POST',
      path: '/',
      query,
    });
    if (reply?.status === 200)
      snapshot.seen = { at: performance.now(), alias: field(textOf(reply), 'Alias') };
    else if (reply !== undefined && reply.status < 500 && reply.status !== 409)
      this.#wrong(snapshot, `CreateSnapshot answered ${reply.status} ${textOf(reply)}`);
    return snapshot;
  }

  /** Looks for a snapshot whose creation had no definite answer. Returns whether this answer is definite. */
  async #find(actor: Actor, snapshot: Snapshot): Promise<boolean> {
    if (snapshot.seen !== undefined) return true;
    const query = { snapshots: '', snapshot: snapshot.name };
    const reply = await this.calls.send(actor, 'find snapshot', { method: 'GET', path: '/', query });
    if (reply?.status === 200)
      snapshot.seen = { at: performance.now(), alias: field(textOf(reply), 'Alias') };
    return reply?.status === 200 || reply?.status === 404;
  }

  async #delete(index: number): Promise<void> {
    const [{ name }] = this.#held.splice(index, 1);
    const query = { snapshots: '', snapshot: name };
    await this.calls.send(this.#actor(), 'delete snapshot', { method: 'DELETE', path: '/', query });
  }

  /** Lists a snapshot and compares it with its first listing. Returns whether the answer was definite. */
  async #compare(actor: Actor, snapshot: Snapshot): Promise<boolean> {
    if (snapshot.seen === undefined) return true;
    const listing = new Map<string, string>();
    for (let isTruncated = true; isTruncated;) {
      const query = { 'list-type': '2', 'start-after': [...listing.keys()].at(-1) ?? '' };
      const request = { method: 'GET', path: `/${snapshot.seen.alias}`, query } as const;
      const reply = await this.calls.send(actor, 'list snapshot', request);
      if (reply === undefined || reply.status >= 500) return false;
      const page = textOf(reply);
      if (reply.status !== 200) this.#wrong(snapshot, `the listing answered ${reply.status} ${page}`);
      for (const [entry] of page.matchAll(/<Contents>.*?<\/Contents>/gs))
        listing.set(field(entry, 'Key'), field(entry, 'ETag').replaceAll('&quot;', '"'));
      isTruncated = field(page, 'IsTruncated') === 'true';
    }
    const first = (snapshot.listing ??= listing);
    for (const key of new Set([...first.keys(), ...listing.keys()])) {
      if (first.get(key) !== listing.get(key))
        this.#wrong(snapshot, `${key} changed from ${first.get(key)} to ${listing.get(key)} (${actor.by})`);
    }
    return true;
  }

  async #read(snapshot: Snapshot, key: string, tag: string): Promise<boolean> {
    const request = { method: 'GET', path: `/${snapshot.seen?.alias}/${key}` } as const;
    const reply = await this.calls.send(this.#actor(), 'get from snapshot', request);
    if (reply === undefined || reply.status >= 500) return false;
    const { bodies } = this.#options.keys;
    const body = bodies.ofContent(reply.body);
    if (body === undefined || body !== bodies.ofTag(tag))
      this.#wrong(snapshot, `GET ${key} answered ${reply.status} without the bytes of ${tag}`);
    return true;
  }

  #record(snapshot: Snapshot): void {
    const { name, beganAt, seen, listing } = snapshot;
    if (seen === undefined || listing === undefined) return;
    const { keys } = this.#options;
    let [earliest, latest] = [
      { at: beganAt, key: 'its request' },
      { at: seen.at, key: 'its reply' },
    ];
    for (const key of new Set([...keys.histories.keys(), ...listing.keys()])) {
      const tag = listing.get(key);
      const value = tag === undefined ? undefined : keys.valueOf(tag);
      if (tag !== undefined && value === undefined) this.#wrong(snapshot, `nobody wrote ${tag} to ${key}`);
      const { from, to } = lifetimeOf(keys.histories.get(key) ?? [], value);
      if (from > earliest.at) earliest = { at: from, key };
      if (to < latest.at) latest = { at: to, key };
      const read = { action: { kind: 'read', value }, beganAt, endedAt: seen.at } as const;
      keys.record({ by: `snapshot ${name}`, gateway: 0 }, key, read);
    }
    if (earliest.at > latest.at)
      this.#wrong(
        snapshot,
        `it is after ${earliest.at} by ${earliest.key}, and before ${latest.at} by ${latest.key}`,
      );
  }
}

/** Bounds of the time in which a key had a value. They are infinite where the history does not tell. */
function lifetimeOf(
  events: readonly RegisterEvent[],
  value: string | undefined,
): { from: number; to: number } {
  const writes = events.filter(({ action }) => 'value' in action && action.kind !== 'read');
  const write = writes.find(({ action }) => action.value === value);
  if (write === undefined) return { from: -Infinity, to: Infinity };
  const changes = [...writes, ...events.filter(({ action }) => action.kind === 'remove')];
  const later = changes.filter(({ beganAt }) => beganAt > write.endedAt);
  return {
    from: write.beganAt,
    to: later.reduce((first, { endedAt }) => Math.min(first, endedAt), Infinity),
  };
}
