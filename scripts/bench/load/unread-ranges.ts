// Hands out the ranges of a data set so that no byte is read twice, and no cache of a store can serve them.
//
// The first objects are set aside for the warm-up, which may read them as often as it likes.

/**
 * `once`: random ranges without repetition. `sequential`: each connection reads whole objects in order.
 * `cycle`: as `once`, including the warm-up, and then again in the same order, which defeats a cache that is
 * smaller than the data set.
 */
export type RangeOrder = 'random' | 'once' | 'sequential' | 'cycle';

export interface RangePosition {
  readonly object: number;
  readonly start: number;
}

interface DataSet {
  readonly objects: number;
  readonly sizeBytes: number;
  readonly rangeBytes: number;
}

/** Random ranges begin at multiples of this, so that no two of them share a fragment. */
const ALIGNMENT_BYTES = 8 * 1024;
const WARM_UP_SHARE = 1 / 16;

export class UnreadRanges {
  readonly warmUpObjects: number;
  readonly #set: DataSet;
  readonly #isSequential: boolean;
  /** The ranges that a cycle has read, oldest first. */
  readonly #cycle: RangePosition[] | undefined;
  /** Whole objects for sequential reads, otherwise single ranges. */
  readonly #unread: RangePosition[] = [];
  readonly #total: number;
  readonly #nextOfConnection = new Map<number, RangePosition>();
  #repeated = 0;

  constructor(set: DataSet, order: Exclude<RangeOrder, 'random'>) {
    const { objects, sizeBytes, rangeBytes } = set;
    if (rangeBytes === 0 || rangeBytes > sizeBytes || objects < 2)
      throw new Error(`the order "${order}" needs two objects or more, and a range that fits into them`);
    this.#set = set;
    this.#isSequential = order === 'sequential';
    this.#cycle = order === 'cycle' ? [] : undefined;
    this.warmUpObjects = order === 'cycle' ? 0 : Math.ceil(objects * WARM_UP_SHARE);
    const step = this.#isSequential ? sizeBytes : Math.ceil(rangeBytes / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
    for (let object = this.warmUpObjects; object < objects; object += 1)
      for (let start = 0; start + rangeBytes <= sizeBytes; start += step)
        this.#unread.push({ object, start });
    this.#total = this.#unread.length;
  }

  get needsNewObjects(): boolean {
    return this.#cycle === undefined && this.#unread.length < this.#total / 2;
  }

  /** Undefined when everything has been read. */
  next(connection: number): RangePosition | undefined {
    const position = this.#nextOfConnection.get(connection) ?? this.#takeAny();
    if (position === undefined || !this.#isSequential) return position;
    const { rangeBytes, sizeBytes } = this.#set;
    const start = position.start + rangeBytes;
    if (start + rangeBytes > sizeBytes) this.#nextOfConnection.delete(connection);
    else this.#nextOfConnection.set(connection, { object: position.object, start });
    return position;
  }

  #takeAny(): RangePosition | undefined {
    if (this.#unread.length === 0) return this.#cycle?.[this.#repeated++ % this.#total];
    const at = Math.floor(Math.random() * this.#unread.length);
    const taken = this.#unread[at];
    const last = this.#unread.pop();
    if (last !== undefined && last !== taken) this.#unread[at] = last;
    if (taken !== undefined) this.#cycle?.push(taken);
    return taken;
  }
}
