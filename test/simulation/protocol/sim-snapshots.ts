// Snapshots in the simulated metadata service. Retained records are records of the truth like any other, so the real
// reclaimer, repair, rebalancing and orphan collector work on them, and the inventory demands their shards.
//
// The real tables are tested in ../metadata.

import { isSameObject } from '../../../src/metadata/snapshots/same-object.ts';

export class SimSnapshots {
  /** By number: for each name that existed then, the record that it had and the name under which that lies now. */
  readonly #live = new Map();
  #last = 0;

  get numbers(): number[] {
    return [...this.#live.keys()];
  }

  take(truth): void {
    this.#last += 1;
    const current = [...truth].filter(([name]) => !name.startsWith('retained '));
    this.#live.set(this.#last, new Map(current.map(([name, { record }]) => [name, { record, at: name }])));
  }

  /** Returns the names of the retained records that no snapshot needs any more. */
  delete(number: number): string[] {
    const places = (snapshot) => [...snapshot.values()].map(({ at }) => at);
    const own = places(this.#live.get(number));
    this.#live.delete(number);
    const needed = new Set([...this.#live.values()].flatMap(places));
    return own.filter((name) => name.startsWith('retained ') && !needed.has(name));
  }

  /** The record at `name` is about to become `next`. Returns the name under which the old one must be kept. */
  retain(name: string, old, next): string | undefined {
    if (old === undefined || (next !== undefined && isSameObject(old.record, next))) return undefined;
    const entries = [...this.#live.values()]
      .map((snapshot) => snapshot.get(name))
      .filter((entry) => entry?.at === name);
    for (const entry of entries) entry.at = `retained ${old.revision}`;
    return entries[0]?.at;
  }

  /** The name of the record that answers for a key in a snapshot. */
  nameOf({ snapshot, bucketId, key }): string {
    return this.#live.get(snapshot)?.get(`${bucketId}/${key}`)?.at ?? 'absent';
  }

  /** The record that the key had when the snapshot was taken. */
  original(number: number, { bucketId, key }) {
    return this.#live.get(number).get(`${bucketId}/${key}`)?.record;
  }
}
