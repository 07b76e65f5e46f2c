// Takes, reads and deletes snapshots in the simulation, and compares their bytes with the model.

import { collect } from '../../../src/base/core/body.ts';
import { BODY_BYTES_LIMIT, md5 } from './bodies.ts';

export class SnapshotClient {
  readonly #world;
  readonly #nodes;

  constructor(world, nodes) {
    this.#world = world;
    this.#nodes = nodes;
  }

  async run(isQuiet: () => boolean): Promise<void> {
    const { metadata, time, ids } = this.#world;
    const chance = this.#world.chance.fork('snapshots');
    while (!isQuiet()) {
      await time.sleep(chance.integer(100, 1_500));
      await this.#nodes.gate();
      const { numbers } = metadata.snapshots;
      const node = this.#nodes.readyNode(chance.pick(ids));
      if (numbers.length < 3) metadata.snapshots.take(metadata.truth);
      else if (chance.chance(0.15)) metadata.deleteSnapshot(chance.pick(numbers));
      else if (node !== undefined)
        await this.#read(node, chance.pick(numbers), `key ${chance.integer(1, 4)}`);
    }
  }

  async audit(): Promise<void> {
    const { metadata, violations } = this.#world;
    const node = this.#nodes.readyNode(1);
    for (const number of metadata.snapshots.numbers)
      for (const key of [1, 2, 3, 4].map((n) => `key ${n}`))
        if (!(await this.#read(node, number, key)))
          violations.push(`I2: ${key} of snapshot ${number} cannot be read after all was healed`);
  }

  /** Returns true if the answer was definite. */
  #read(node, number: number, key: string): Promise<boolean> {
    const { metadata, bucket, violations } = this.#world;
    const wanted = metadata.snapshots.original(number, { bucketId: bucket.id, key })?.etag;
    return this.#nodes.record(node, `${key}@${number}`, async () => {
      const found = await node.objects.get({ bucket: { ...bucket, snapshot: number }, key, conditions: {} });
      const read =
        found.kind === 'found' ? md5(await collect(found.body.bytes, BODY_BYTES_LIMIT)) : undefined;
      if (read !== wanted) violations.push(`I1: snapshot ${number} has other bytes at ${key}`);
    });
  }
}
