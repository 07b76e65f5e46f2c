// A set and a map for entries that live as long as a request, in a collection that lives as long as the node.
//
// A `Set` or `Map` replaces its hash table every few deletions. For the sake of iterators, V8 links the
// replaced table to the new one, and leaves its entries in it. Once one table is in the old generation, that
// chain keeps every later table alive until the next full garbage collection, with all that their entries
// refer to. Much of each request is then copied into the old generation, which fills up within seconds.
//
// These classes cut the chain by moving to a new collection from time to time. An iteration visits the
// entries that existed when it began, except those that have been deleted since.

/** A move copies all entries, so it also waits for as many deletions as there are entries. */
const DELETIONS_BETWEEN_MOVES_MIN = 32;

export class TransientMap<Key, Value> {
  #entries = new Map<Key, Value>();
  #deletions = 0;

  get size(): number {
    return this.#entries.size;
  }

  has(key: Key): boolean {
    return this.#entries.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(key);
  }

  set(key: Key, value: Value): void {
    this.#entries.set(key, value);
  }

  delete(key: Key): boolean {
    if (!this.#entries.delete(key)) return false;
    this.#deletions += 1;
    if (this.#deletions >= Math.max(DELETIONS_BETWEEN_MOVES_MIN, this.#entries.size)) {
      this.#entries = new Map(this.#entries);
      this.#deletions = 0;
    }
    return true;
  }

  clear(): void {
    this.#entries = new Map();
  }

  *keys(): Generator<Key, void> {
    for (const key of Array.from(this.#entries.keys())) if (this.#entries.has(key)) yield key;
  }

  *values(): Generator<Value, void> {
    for (const [, value] of this) yield value;
  }

  *[Symbol.iterator](): Generator<[Key, Value], void> {
    for (const key of this.keys()) yield [key, this.#entries.get(key) as Value];
  }
}

export class TransientSet<Item> {
  readonly #items = new TransientMap<Item, true>();

  get size(): number {
    return this.#items.size;
  }

  add(item: Item): void {
    this.#items.set(item, true);
  }

  delete(item: Item): boolean {
    return this.#items.delete(item);
  }

  clear(): void {
    this.#items.clear();
  }

  [Symbol.iterator](): Generator<Item, void> {
    return this.#items.keys();
  }
}
