// Takes, reads, repairs and deletes snapshots in a simulated cluster while other clients write.
//
// The model of a snapshot is the log of the simulated servers, replayed up to the message that created it.

import { METADATA_STREAM, parseSubject, snapshotSubject } from '../../../src/metadata/subjects.ts';

const SNAPSHOTS_MAX = 4;
const RELEASE_LIMIT_MS = 120_000;

export class SnapshotClient {
  /** Reads that were compared with the model, and retained records that were seen. */
  readonly counts = { reads: 0, retained: 0 };
  readonly #world;
  readonly #bucketId;
  readonly #chance;
  readonly #attempt;
  /** The deletion of these snapshots was requested, or acknowledged. */
  readonly #deleting = new Set();
  readonly #deleted = new Set();
  readonly #created = new Set();

  /** `attempt` runs an operation at a node that may die, and returns `ended` if its outcome is unknown. */
  constructor(world, bucketId, chance, attempt) {
    this.#world = world;
    this.#bucketId = bucketId;
    this.#chance = chance;
    this.#attempt = attempt;
  }

  async run(isQuiet) {
    const chance = this.#chance;
    while (!isQuiet()) {
      await this.#world.time.sleep(chance.integer(10, 700));
      const { plane, process, id } = chance.pick(this.#world.nodes);
      if (plane === undefined) continue;
      const live = [...this.#created].filter((number) => !this.#deleted.has(number));
      const actions = [
        () => (live.length < SNAPSHOTS_MAX ? this.#create(plane) : this.#delete(plane, chance.pick(live))),
        () => this.#check(plane, chance.pick([...this.#created])),
        () => this.#check(plane, chance.pick(live)),
        () => this.#move(plane, chance.pick(live)),
      ];
      const action = live.length === 0 ? actions[0] : chance.pick(actions);
      await this.#attempt({ plane, process, key: '', by: `snapshots at ${id}` }, action);
    }
  }

  /** After all was healed: every node has every snapshot, and all space returns when they are deleted. */
  async audit() {
    const { nodes, time, violations } = this.#world;
    const { plane } = nodes[0];
    for (const { number } of await plane.snapshots.list()) {
      for (const node of nodes) await this.#check(node.plane, number);
      await this.#delete(plane, number);
    }
    const hasRows = async (node) => {
      const copy = await node.plane.snapshot();
      const subjects = [...copy.records()].map(({ subject }) => subject);
      copy.close();
      return subjects.some((subject) => /^\$KV\.s3\.(s|_m\.snapshot)\./.test(subject));
    };
    const deadlineMs = time.nowMs + RELEASE_LIMIT_MS;
    for (const node of nodes)
      while ((await hasRows(node)) && time.nowMs < deadlineMs) await time.sleep(1_000);
    if (time.nowMs >= deadlineMs) violations.push('snapshot: the rows of deleted snapshots stay');
  }

  async #create({ snapshots }) {
    const buckets = [{ id: this.#bucketId, name: this.#bucketId, account: '1' }];
    const created = '2026-01-01T00:00:00.000Z';
    const { record } = await snapshots.create((number) => ({ v: 1, number, account: '1', created, buckets }));
    if (this.#created.has(record.number))
      this.#world.violations.push(`snapshot ${record.number} was created twice`);
    this.#created.add(record.number);
  }

  async #delete({ snapshots }, number) {
    this.#deleting.add(number);
    await snapshots.change(number, () => undefined);
    this.#deleted.add(number);
  }

  /** Moves a shard of one object of the snapshot, as a repair would. */
  async #move({ snapshots, blobs }, snapshot) {
    const keys = [...this.#modelOf(snapshot).keys()];
    if (keys.length === 0) return;
    const found = await snapshots.object({
      snapshot,
      bucketId: this.#bucketId,
      key: this.#chance.pick(keys),
    });
    if (typeof found !== 'object') return;
    const writes = new Set(found.record.blobs.map(({ write }) => write));
    await blobs.revise(writes, (blob) => ({ ...blob, epoch: blob.epoch + 1 }));
  }

  async #check(plane, snapshot) {
    const bucketId = this.#bucketId;
    const wasDeleted = this.#deleted.has(snapshot);
    const model = this.#modelOf(snapshot);
    const wrong = (what) => this.#world.violations.push(`snapshot ${snapshot} ${what}`);
    const isGone = (answer) => {
      if (answer === 'gone' ? !this.#deleting.has(snapshot) : wasDeleted)
        wrong(`answers ${JSON.stringify(answer)}`);
      return answer === 'gone';
    };
    const page = await plane.snapshots.listObjects(snapshot, {
      bucketId,
      prefix: '',
      delimiter: '',
      after: '',
      limit: 100,
    });
    if (isGone(page)) return;
    const listed = page.entries.map(({ object }) => `${object.key}=v${object.record.size}`).join();
    const wanted = [...model.keys()]
      .sort()
      .map((key) => `${key}=${model.get(key)}`)
      .join();
    if (listed !== wanted) wrong(`lists ${listed}, not ${wanted}`);
    for (const key of ['key-1', 'key-2', 'key-3']) {
      const found = await plane.snapshots.object({ snapshot, bucketId, key });
      if (isGone(found)) return;
      if (found?.record.request !== model.get(key))
        wrong(`has ${found?.record.request} at ${key}, not ${model.get(key)}`);
      const isReleased = found !== undefined && plane.blobs.stateOf(found.record.blobs[0].write) !== 'named';
      if (isReleased && !this.#deleting.has(snapshot)) wrong(`has lost the blob of ${key}`);
      this.counts.reads += 1;
    }
    this.counts.retained += plane.usage.of(bucketId).snapshotObjects;
  }

  /** The value of each key at the message that created the snapshot. */
  #modelOf(snapshot) {
    const values = new Map();
    for (const { subject, payload } of this.#world.servers.committed(METADATA_STREAM)) {
      if (subject === snapshotSubject(snapshot)) return values;
      const name = parseSubject(subject);
      if (name.kind !== 'object') continue;
      if (payload.length === 0) values.delete(name.key.toString());
      else values.set(name.key.toString(), JSON.parse(payload.toString()).request);
    }
    throw new Error(`snapshot ${snapshot} is not in the stream`);
  }
}
