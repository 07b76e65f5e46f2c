// Snapshots in the view, against a model in which every snapshot is a full copy of its buckets.
// A failing seed is repeated with SNAPSHOT_SEED=<n>; SNAPSHOT_HISTORIES=<n> runs more of them.

import { mkdtemp, rm } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from '@jest/globals';
import { decodeObject, encodeObject } from '../../../src/metadata/records/record-codec.ts';
import { encodeSnapshot } from '../../../src/metadata/records/snapshot-codec.ts';
import { SnapshotTable } from '../../../src/metadata/snapshots/snapshot-table.ts';
import { unneededRows } from '../../../src/metadata/snapshots/unneeded-rows.ts';
import { objectSubject, parseSubject, snapshotSubject } from '../../../src/metadata/subjects.ts';
import { SNAPSHOT_TABLES } from '../../../src/metadata/rows/view-tables.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { someBlob, someObject } from '../../support/sample-records.ts';
import { SeededChance } from '../../support/seeded-chance.ts';

const BUCKETS = ['b', 'b1'];
const KEYS = ['a', 'a/', 'a/b', 'a/b/c', 'a\0', 'ab', 'c/d', 'c/e', 'é/x', '\u{1F600}', '\uFFFD'];
const PREFIXES = ['', '', '', 'a', 'a/', 'c/', 'é', 'none', 'x'.repeat(3_000)];
const STEPS = 120;
const given = process.env['SNAPSHOT_SEED'];
const SEEDS = given
  ? [Number(given)]
  : Array.from({ length: Number(process.env['SNAPSHOT_HISTORIES'] ?? 8) }, (_, at) => at + 1);

const opened = [];
afterEach(async () => {
  for (const { view, directory } of opened.splice(0)) {
    await view.close();
    await rm(directory, { recursive: true });
  }
});

async function openView() {
  const directory = await mkdtemp(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'predastore-test-'));
  const view = await View.open({ directory, clock: systemClock, logger: silentLogger });
  opened.push({ view, directory });
  return view;
}

async function feed(view, messages) {
  if (messages.length === 0) return;
  const batch = { messages, applied: messages.at(-1).sequence, safe: messages.at(-1).sequence };
  view.decoded.anticipate(batch);
  await view.apply(batch);
}

const byBytes = (one, other) => Buffer.compare(Buffer.from(one), Buffer.from(other));
/** The model gives every state of an object an ETag of its own, and keeps it through placement changes. */
const etagOf = (found) => found?.record.etag;

class History {
  messages = [];
  /** By bucket and key: the record, unless the key is absent or a delete marker. */
  live = new Map(BUCKETS.map((id) => [id, new Map()]));
  /** By number: the record of the snapshot, and a copy of each of its buckets. */
  snapshots = new Map();
  written = [];
  seen = new Set();
  numbers = 0;

  constructor(seed, view) {
    this.chance = new SeededChance(seed);
    this.view = view;
    const nothing = async () => undefined;
    const peek = (subject) => view.recordAt(subject);
    this.table = new SnapshotTable({ view, peek, barrier: nothing, catchUp: nothing });
  }

  append(subject, payload = Buffer.alloc(0)) {
    this.messages.push({ subject, payload, sequence: this.messages.length + 1 });
  }

  catchUp() {
    return feed(this.view, this.messages.slice(this.view.position.applied));
  }

  write(bucketId, key, record) {
    if (record === undefined || record.deleteMarker) this.live.get(bucketId).delete(key);
    else this.live.get(bucketId).set(key, record);
    for (const { write } of record?.blobs ?? []) this.seen.add(write);
    this.append(objectSubject(bucketId, key), record && encodeObject(record));
  }

  newState(fields = {}) {
    const { length } = this.messages;
    return someObject({ etag: `e${length}`, size: this.chance.integer(0, 99), ...fields });
  }

  async step() {
    const { chance } = this;
    const [bucketId, key] = [chance.pick(BUCKETS), chance.pick(KEYS)];
    const current = this.live.get(bucketId).get(key);
    const source = this.live.get(bucketId).get(chance.pick(KEYS));
    const put = () => this.write(bucketId, key, this.newState());
    const actions = [
      ...[put, put, put, put],
      () => this.write(bucketId, key, undefined),
      () => this.write(bucketId, key, this.newState({ deleteMarker: true, size: 0, blobs: [] })),
      () => this.write(bucketId, key, this.newState({ blobs: source?.blobs ?? [] })),
      () =>
        current &&
        this.write(bucketId, key, { ...current, etag: `t${this.messages.length}`, tags: { a: 'b' } }),
      () => current && this.write(bucketId, key, this.moved(current)),
      () => this.takeSnapshot(),
      () => chance.pick([this.takeSnapshot, this.lock, this.moveRetained, this.collect]).call(this),
      () => chance.pick([this.deleteSnapshot, this.deleteSnapshot, this.collect, this.check]).call(this),
    ];
    await chance.pick(actions)();
  }

  /** What repair, re-encoding or replication makes of a record. */
  moved(record) {
    const reencoded = (blob) => someBlob({ origin: blob.origin ?? blob.write, k: 1, m: 2 });
    const repaired = (blob) => ({ ...blob, nodes: this.chance.shuffled(blob.nodes) });
    const blobs = record.blobs.map(this.chance.pick([reencoded, repaired]));
    for (const { write } of blobs) this.seen.add(write);
    return { ...record, blobs, replication: 'COMPLETED', request: `r${this.messages.length}` };
  }

  async moveRetained() {
    await this.catchUp();
    const rows = this.retainedRecords();
    if (rows.length === 0) return;
    const { subject, record } = this.chance.pick(rows);
    this.append(subject, encodeObject(this.moved(record)));
  }

  takeSnapshot() {
    this.numbers += 1;
    const ids = this.chance.pick([BUCKETS, BUCKETS, ['b'], ['b1']]);
    const buckets = ids.map((id) => ({ id, name: id, account: '1' }));
    const record = { v: 1, number: this.numbers, account: '1', created: '2026-01-01T00:00:00.000Z', buckets };
    const copies = new Map(ids.map((id) => [id, new Map(this.live.get(id))]));
    this.snapshots.set(record.number, { record, copies });
    this.append(snapshotSubject(record.number), encodeSnapshot(record));
  }

  lock() {
    if (this.snapshots.size === 0) return;
    const { record } = this.chance.pick([...this.snapshots.values()]);
    this.append(snapshotSubject(record.number), encodeSnapshot({ ...record, lockedUntil: record.created }));
  }

  deleteSnapshot() {
    if (this.snapshots.size === 0) return;
    const { record } = this.chance.pick([...this.snapshots.values()]);
    this.snapshots.delete(record.number);
    this.append(snapshotSubject(record.number), encodeSnapshot({ ...record, deleted: true }));
  }

  /** The tombstones arrive at once, or late and in part, as from a second collector that was paused. */
  async collect() {
    await this.catchUp();
    for (const subject of this.written.splice(0)) if (this.chance.chance(0.5)) this.append(subject);
    const deleted = this.view.decoded.snapshots.deleted();
    if (deleted.length === 0) return;
    const snapshot = this.chance.pick(deleted);
    this.written = [...unneededRows(this.view, snapshot)].flat();
    if (this.chance.chance(0.3)) return;
    for (const subject of [...this.written, snapshotSubject(snapshot.number)]) this.append(subject);
  }

  async collectAll() {
    do {
      await this.collect();
      await this.catchUp();
    } while (this.view.decoded.snapshots.deleted().length > 0);
  }

  retainedRecords() {
    return [...this.view.records()]
      .filter(({ subject, payload }) => parseSubject(subject).kind === 'retained' && payload.includes('etag'))
      .map(({ subject, payload }) => ({ ...parseSubject(subject), subject, record: decodeObject(payload) }));
  }

  async check() {
    await this.catchUp();
    for (const bucketId of BUCKETS) {
      const covering = [...this.snapshots].filter(([, { copies }]) => copies.has(bucketId));
      expect(this.table.viewedOf(bucketId).map(({ number }) => number)).toEqual(covering.map(([n]) => n));
      for (let snapshot = 1; snapshot <= this.numbers; snapshot += 1) {
        const copy = this.snapshots.get(snapshot)?.copies.get(bucketId);
        if (copy === undefined) {
          expect(await this.table.object({ snapshot, bucketId, key: 'a' })).toBe('gone');
          continue;
        }
        await this.checkReads(snapshot, bucketId, copy);
        await this.checkListing(snapshot, bucketId, copy);
        const [to, other] = this.chance.pick([...covering, [undefined, { copies: this.live }]]);
        await this.checkDiff({ bucketId, from: snapshot, to }, copy, other.copies.get(bucketId));
      }
    }
    this.checkAccounting();
  }

  async checkReads(snapshot, bucketId, copy) {
    const found = await Promise.all(KEYS.map((key) => this.table.object({ snapshot, bucketId, key })));
    expect(found.map(etagOf)).toEqual(KEYS.map((key) => copy.get(key)?.etag));
    const blobs = found.flatMap((one) => one?.record.blobs ?? []);
    expect(blobs.filter(({ write }) => this.view.blobs.stateOf(write) !== 'named')).toEqual([]);
  }

  async checkListing(snapshot, bucketId, copy) {
    const [prefix, delimiter] = [this.chance.pick(PREFIXES), this.chance.pick(['', '/', '/', 'b'])];
    const wanted = [...copy.keys()].sort(byBytes).flatMap((key) => {
      const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
      if (!key.startsWith(prefix)) return [];
      return at < 0 ? `${key} ${copy.get(key).etag}` : key.slice(0, at + 1);
    });
    const listed = [];
    for (let after = '', truncated = true; truncated;) {
      const limit = this.chance.integer(1, 4);
      const page = await this.table.listObjects(snapshot, { bucketId, prefix, delimiter, after, limit });
      if (page.truncated) expect(page.entries).toHaveLength(limit);
      if (after !== '') expect(page.entries).not.toEqual([]);
      for (const { prefix: group, object } of page.entries) {
        listed.push(group ?? `${object.key} ${etagOf(object)}`);
        after = group ?? object.key;
      }
      ({ truncated } = page);
    }
    expect(listed).toEqual([...new Set(wanted)]);
  }

  async checkDiff(query, from, to) {
    const prefix = this.chance.pick(PREFIXES);
    const wanted = KEYS.toSorted(byBytes)
      .map((key) => [key, from.get(key)?.etag, to.get(key)?.etag])
      .filter(([key, before, after]) => key.startsWith(prefix) && before !== after);
    const found = [];
    for (let after = ''; after !== undefined;) {
      const page = await this.table.changes({ ...query, prefix, after, limit: this.chance.integer(1, 4) });
      found.push(...page.entries.map((entry) => [entry.key, etagOf(entry.before), etagOf(entry.after)]));
      after = page.next;
    }
    expect(found).toEqual(wanted);
  }

  /** Usage, references and scans agree with the rows. */
  checkAccounting() {
    const { view } = this;
    const retained = this.retainedRecords();
    for (const id of BUCKETS) {
      const own = retained.filter(({ bucketId }) => bucketId === id);
      const snapshotBytes = own.reduce((sum, { record }) => sum + record.size, 0);
      expect(view.usage(id)).toMatchObject({
        objects: this.live.get(id).size,
        snapshotObjects: own.length,
        snapshotBytes,
      });
      expect([...this.table.retainedBlobs(id)].flat()).toHaveLength(own.length);
    }
    const records = [
      ...retained.map(({ record }) => record),
      ...BUCKETS.flatMap((id) => [...this.live.get(id).values()]),
    ];
    const named = new Set(records.flatMap(({ blobs }) => blobs.map(({ write }) => write)));
    const fates = [...this.seen].map((write) => view.blobs.stateOf(write));
    expect(fates).toEqual([...this.seen].map((write) => (named.has(write) ? 'named' : 'queued')));
    expect(new Set([...view.blobs.pages()].flat().map(({ write }) => write))).toEqual(named);
  }

  /** After collection, the view retains exactly the states that some snapshot has and the live bucket lacks. */
  checkMinimal() {
    const wanted = [...this.snapshots.values()].flatMap(({ copies }) =>
      [...copies].flatMap(([id, copy]) =>
        [...copy]
          .filter(([key, { etag }]) => this.live.get(id).get(key)?.etag !== etag)
          .map(([, { etag }]) => etag),
      ),
    );
    expect(this.retainedRecords().map(etagOf).sort()).toEqual([...new Set(wanted)].sort());
  }
}

const tablesOf = ({ tables }) => [...SNAPSHOT_TABLES, 'usage'].map((name) => tables[name].totals);

test.each(SEEDS)(
  'every snapshot equals its copy, wherever transactions end (seed %d)',
  async (seed) => {
    const view = await openView();
    const history = new History(seed, view);
    const released = [];
    view.changes.watch({ onChange: (_subject, change) => released.push(...change.released) });
    for (let steps = 0; steps < STEPS; steps += 1) await history.step();
    await history.check();
    await history.collectAll();
    await history.check();
    history.checkMinimal();
    // Watchers never saw a blob lose its last reference on its way to a retained row.
    expect(released.filter(({ write }) => view.blobs.stateOf(write) === 'named')).toEqual([]);

    const [atOnce, inPieces] = [await openView(), await openView()];
    await feed(atOnce, history.messages);
    for (const rest = [...history.messages]; rest.length > 0;)
      await feed(inPieces, rest.splice(0, history.chance.integer(1, 8)));
    const path = atOnce.fetchedPath;
    const stateOf = (one) => [one.digest, tablesOf(one)];
    expect([stateOf(atOnce), stateOf(inPieces)]).toEqual([stateOf(view), stateOf(view)]);
    await atOnce.rebuildAt(path, new AbortController().signal);
    await atOnce.replaceWith(path);
    expect(stateOf(atOnce)).toEqual(stateOf(view));

    while (history.snapshots.size > 0) history.deleteSnapshot();
    await history.collectAll();
    await history.check();
    expect(SNAPSHOT_TABLES.map((name) => view.tables[name].count)).toEqual([0, 0, 0]);
  },
  60_000,
);
