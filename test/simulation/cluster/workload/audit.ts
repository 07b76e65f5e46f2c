// Reads every listing, version, snapshot and open upload once more, when the cluster should be readable.

import { CELL_BYTES } from '../../../../src/base/core/limits.ts';
import type { Bucket } from './bucket.ts';
import { checkPaging } from './paging.ts';
import { drawSelection, listPage, listVersionPage, readObject, type Target } from './reads.ts';
import { Retries } from './retries.ts';
import type { View } from './snapshot.ts';
import { checkSnapshotList } from './snapshots.ts';
import { checkParts, openUploads } from './uploads.ts';
import { poll } from './watches.ts';
import { ACCOUNTS, type World } from './world.ts';

export class Audit {
  readonly #world: World;
  readonly #retries: Retries;
  readonly #reads: Target[] = [];

  constructor(world: World, timeoutMs: number) {
    this.#world = world;
    this.#retries = new Retries(world, timeoutMs);
  }

  async run(): Promise<void> {
    const world = this.#world;
    for (const account of ACCOUNTS)
      await this.#retries.until('ListSnapshots', () => checkSnapshotList(world, account));
    for (const bucket of world.buckets) if (bucket.gone === undefined) await this.#listBucket(bucket);
    for (const view of world.views) await this.#listView(view);
    await this.#readListed();
    for (const upload of openUploads(world))
      await this.#retries.until('ListParts', () => checkParts(world, upload));
    const bucket = world.pickBucket();
    if (bucket !== undefined) await checkPaging(world, bucket);
  }

  async #readListed(): Promise<void> {
    const world = this.#world;
    for (const target of this.#reads) {
      const { bucket, view, key, at = 'current', group } = target;
      await this.#retries.until(
        `reading ${(view ?? bucket).name}/${key} (${at})`,
        () => readObject(world, target),
        group,
      );
      const size = group.lastSizes.get(key) ?? 0;
      if (size > CELL_BYTES && world.chance.chance(0.3))
        await readObject(world, target, drawSelection(world, size));
    }
  }

  async #listBucket(bucket: Bucket): Promise<void> {
    const world = this.#world;
    const keys = await this.#retries.pages(bucket.name, (after) => listVersionPage(world, bucket, { after }));
    for (const { key, objects, latest } of keys) {
      const place = { bucket, group: bucket.groupOf(key)!, key };
      for (const [id] of objects) this.#reads.push({ ...place, at: id === latest ? undefined : id });
    }
    // The listing of a bucket that has disappeared shows nothing, so the keys that must be there are asked for.
    const kept = bucket.isForgotten && keys.length === 0 ? [...bucket.groups.values()] : [];
    for (const group of kept) if (!group.isForgotten) this.#reads.push(world.placeIn(bucket, group));
    await this.#retries.pages(bucket.name, (after) => listPage(world, { bucket }, { after }));
    await this.#retries.until(`watching ${bucket.name}`, () => poll(world, bucket, true));
  }

  async #listView(view: View): Promise<void> {
    const { bucket, snapshot, isFork } = view;
    if (!isFork && !snapshot.isDeleted.during(this.#world.fromNow()).includes(false)) return;
    for (const key of await this.#retries.pages(view.name, (after) =>
      listPage(this.#world, { bucket, view }, { after }),
    )) {
      const group = bucket.groupOf(key);
      if (group === undefined) continue;
      // Snapshots share most objects with each other and with the bucket, so only some of those are read.
      const size = snapshot.sightOf(group, key)?.size;
      const isShared =
        size === group.lastSizes.get(key) ||
        this.#reads.some(
          (one) => one.group === group && one.view?.snapshot.sightOf(group, one.key)?.size === size,
        );
      if (!isShared || this.#world.chance.chance(isFork ? 0.3 : 0.05))
        this.#reads.push({ bucket, group, key, view });
    }
  }
}
