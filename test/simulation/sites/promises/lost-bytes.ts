// The versions whose bytes a site cannot read, and its notes of discards. It stands in for the probes of shards and
// for the count; the product derives the reports from them.

import { noteDiscards } from '../../../../src/objects/maintenance/lost/discard-notes.ts';
import { LossReports } from '../../../../src/objects/maintenance/lost/loss-reports.ts';

export class LostBytes {
  reports;
  /** By bucket id. */
  notes = new Map();
  /** By write id. */
  #faults = new Map();
  #salt = 0;
  #bench;
  #metadata;

  constructor(bench) {
    const table = {
      get: (name) => this.notes.get(name),
      change: async (name, edit) => void this.notes.set(name, edit(this.notes.get(name))),
    };
    this.#bench = bench;
    this.#metadata = { members: bench.metadata.members, records: () => table };
    bench.context.recordProbe = {
      mayLackShards: () => false,
      faultOf: async (record) => this.faultOf(record),
    };
    const counts = async () => [{ isComplete: true, buckets: this.#count() }];
    this.reports = new LossReports({
      objects: bench.context,
      metadata: this.#metadata,
      counts,
      needsUnusableKey: () => false,
    });
  }

  faultOf({ blobs }) {
    return this.#faults.get(blobs[0]?.write);
  }

  strike({ blobs }, fault) {
    this.#salt += 1;
    this.#faults.set(blobs[0].write, fault);
  }

  /** The nodes and disks that did not answer are back. */
  endOutage() {
    for (const [write, fault] of this.#faults) if (fault === 'unavailable') this.#faults.delete(write);
  }

  noteDiscard(bucketId, { versionId }, otherIds) {
    const parts = { metadata: this.#metadata, random: this.#bench.context.random };
    return versionId && noteDiscards(parts, bucketId, [versionId, ...otherIds]);
  }

  #count() {
    const { held, archive } = this.#bench.metadata;
    const buckets = {};
    for (const [name, { record }] of [...held, ...archive]) {
      const [bucketId] = name.split('\0');
      if (this.faultOf(record) !== undefined)
        buckets[bucketId] = `${buckets[bucketId] ?? this.#salt} ${record.blobs[0].write}`;
    }
    return buckets;
  }
}
