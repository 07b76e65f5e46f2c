// Reads all nodes, and joins the newest records with the shards that the disks hold. What has not changed
// since the last inspection keeps its objects, so that callers can compare by identity.

import type { BlobRecord } from '../../../src/contracts/records.ts';
import type { NodeSource } from './machine-reader.ts';
import { StoredNode, type StoredView } from './stored-node.ts';
import { predecessorOf, StoredRecords, type Holder, type Records } from './stored-records.ts';
import type { Disk, ShardCopy } from './stored-shards.ts';
import { blobOf, type Blob, type Domains } from './survival.ts';

export interface HeldBytes {
  readonly holder: Holder;
  readonly blobs: readonly Blob[];
}

export interface Inspection {
  readonly records: Records;
  /** The stream and the position of the newest view. */
  readonly stream: string;
  readonly applied: number;
  /** The nodes that have not left the cluster. */
  readonly nodes: readonly StoredNode[];
  readonly disks: readonly Disk[];
  /** The nodes that are being drained. */
  readonly draining: ReadonlySet<number>;
  readonly domains: Domains;
  /** The shards on their disks, by write. */
  readonly copies: ReadonlyMap<string, readonly ShardCopy[]>;
  readonly objects: readonly HeldBytes[];
}

const NONE: readonly ShardCopy[] = [];

export class Inspector {
  /** The shards on each disk at the last call of `inspect`, even if that has found no view. */
  shards: readonly (readonly ShardCopy[])[] = [];
  readonly #records = new StoredRecords();
  readonly #indexedStores = new Set<string>();
  #nodes = new Map<string, StoredNode>();
  #blobs = new WeakMap<BlobRecord, Blob>();
  #disks: readonly (readonly ShardCopy[])[] = [];
  #last: Inspection | undefined;

  /** Makes the next inspection verify every byte of these nodes again. */
  forget(isConcerned: (node: number) => boolean): void {
    for (const [name, { source }] of this.#nodes) if (isConcerned(source.id)) this.#nodes.delete(name);
  }

  /** Undefined while no node has a readable view. */
  inspect(sources: readonly NodeSource[]): Inspection | undefined {
    const known = this.#nodes;
    this.#nodes = new Map(
      sources.map((source) => {
        const name = `${source.machine} ${source.directory}`;
        return [name, known.get(name) ?? new StoredNode(source, this.#indexedStores)];
      }),
    );
    // A record is committed after its shards, so the records are read first.
    const newest = this.#newestRecords();
    const members = (newest ?? this.#last)?.records;
    const nodes = [...this.#nodes.values()].filter(({ source }) => !members || !hasLeft(source.id, members));
    this.shards = nodes.flatMap((node) => node.shards());
    if (newest === undefined) return undefined;
    const { records } = newest;
    const disks = nodes.flatMap((node) => node.disks);
    const draining = new Set(
      records.ring?.nodes.filter(({ state }) => state === 'draining').map(({ id }) => id),
    );
    const [domains, copies] = [this.#domainsOf(records), this.#copiesOn(this.shards)];
    const last = this.#last;
    const objects =
      last?.records === records && last.copies === copies
        ? last.objects
        : records.holders.map((holder) => ({
            holder,
            blobs: holder.record.blobs.map((record) => this.#blobOf(record, copies, domains)),
          }));
    return (this.#last = { ...newest, nodes, disks, draining, domains, copies, objects });
  }

  #newestRecords(): Pick<Inspection, 'records' | 'stream' | 'applied'> | undefined {
    const views = [...this.#nodes.values()].flatMap((node) => {
      const view = node.view();
      const isUsable = view !== undefined && view.state.stream !== '' && view.state.divergence === undefined;
      return isUsable ? { node, ...view } : [];
    });
    const replaced =
      new Set(views.map(({ state }) => state.stream)).size > 1
        ? views.map(({ node, tables }) => node.decode('the view', () => predecessorOf(tables)))
        : [];
    const rank = ({ state }: StoredView): number => Number(!replaced.includes(state.stream));
    views.sort(
      (a, b) =>
        rank(b) - rank(a) ||
        Date.parse(b.state.stream) - Date.parse(a.state.stream) ||
        b.state.position.applied - a.state.position.applied,
    );
    for (const { node, tables, state } of views) {
      const records = node.decode('the view', () => this.#records.read(tables, state));
      if (records !== undefined) return { records, stream: state.stream, applied: state.position.applied };
    }
    return undefined;
  }

  #domainsOf({ ring }: Records): Domains {
    const domains = new Map(ring?.nodes.flatMap(({ id, domain }) => (domain ? [[id, domain] as const] : [])));
    const last = this.#last?.domains;
    if (last !== undefined && [...last].join() === [...domains].join()) return last;
    this.#blobs = new WeakMap();
    return domains;
  }

  #copiesOn(disks: Inspector['shards']): Inspection['copies'] {
    if (this.#last !== undefined && areSame(disks, this.#disks)) return this.#last.copies;
    this.#disks = disks;
    const copies = new Map<string, ShardCopy[]>();
    for (const disk of disks) {
      for (const copy of disk) {
        if (copies.has(copy.write)) copies.get(copy.write)!.push(copy);
        else copies.set(copy.write, [copy]);
      }
    }
    return copies;
  }

  #blobOf(record: BlobRecord, all: Inspection['copies'], domains: Domains): Blob {
    const copies = all.get(record.write) ?? NONE;
    const known = this.#blobs.get(record);
    if (known !== undefined && areSame(known.copies, copies)) return known;
    const blob = blobOf(record, copies, domains);
    this.#blobs.set(record, blob);
    return blob;
  }
}

export function hasLeft(node: number, { ring, cluster }: Records): boolean {
  return (
    cluster?.removed.some((id) => id === node) === true || ring?.nodes.every(({ id }) => id !== node) === true
  );
}

export function areSame<T>(one: readonly T[], other: readonly T[]): boolean {
  return one.length === other.length && one.every((item, at) => item === other[at]);
}
