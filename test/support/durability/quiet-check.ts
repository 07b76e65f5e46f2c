// Says what a cluster without faults and clients has yet to do: shards to rebuild, and shards to free.

import { mustBeKnown } from './declared-faults.ts';
import type { Inspection } from './inspection.ts';
import type { ShardHistory } from './shard-history.ts';
import type { Holder } from './stored-records.ts';
import { blobText, diskText, holderText, type Blob } from './survival.ts';

export interface UnreadableObject extends Omit<Holder, 'id' | 'record' | 'revision' | 'storageClass'> {
  /**
   * Too few of its shards exist on any node, so `predastore lost list` must name it. Otherwise shards are
   * corrupt, perhaps in different places, or lie on other nodes than its record says.
   */
  readonly isCertain: boolean;
  /** The object and the state of its shards, in words. */
  readonly text: string;
}

export function unreadableObjectsOf({ objects }: Inspection): readonly UnreadableObject[] {
  return objects.flatMap(({ holder, blobs }) => {
    const lost = blobs.filter(({ survives }) => survives.shards < 0);
    if (lost.length === 0) return [];
    const { id: _id, record: _record, revision: _revision, storageClass: _class, ...names } = holder;
    const text = `${holderText(holder)} has ${lost.map(blobText).join(' and ')}`;
    return { ...names, isCertain: lost.some(isGone), text };
  });
}

function isGone({ record, shards, copies }: Blob): boolean {
  return shards.filter(({ index }) => copies.every((copy) => copy.index !== index)).length > record.m;
}

/** No repair can complete an unreadable blob, and none knows of corruption before a scrub. */
export function incompleteBlobsOf({ objects }: Inspection, history: ShardHistory): readonly string[] {
  const isRepairable = (blob: Blob): boolean =>
    blob.survives.shards >= 0 &&
    blob.shards.some((shard) => {
      if (shard.copy !== undefined) return false;
      const { cause, sinceMs } = history.absenceOf(blob, shard)!;
      return cause === undefined || mustBeKnown(cause, sinceMs, Infinity);
    });
  return objects.flatMap(({ holder, blobs }) =>
    blobs.filter(isRepairable).map((blob) => `${holderText(holder)} still lacks shards: ${blobText(blob)}`),
  );
}

export function garbageOf({ objects, copies, records }: Inspection): readonly string[] {
  const blobs = objects.flatMap((object) => object.blobs);
  const places = new Set(
    blobs.flatMap(({ record, shards }) =>
      shards.map(({ index, node }) => `${record.write} ${index} ${node}`),
    ),
  );
  // A stray shard of an unreadable blob may be all that is left of it.
  const unreadable = new Set<string>(
    blobs.filter(({ survives }) => survives.shards < 0).map(({ record }) => record.write),
  );
  // Deleting a place makes a second copy on the same node garbage too.
  const unneeded = [...copies.values()]
    .flat()
    .filter(
      ({ write, index, disk }) => !places.delete(`${write} ${index} ${disk.node}`) && !unreadable.has(write),
    );
  return [
    ...records.leftovers.map((holder) => `No snapshot or upload needs the record of ${holderText(holder)}`),
    ...unneeded.map(
      ({ write, index, disk }) => `No record needs shard ${index} of blob ${write} on ${diskText(disk)}`,
    ),
  ];
}
