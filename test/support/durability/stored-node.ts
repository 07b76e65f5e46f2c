// Finds what one node keeps on its disks: its shards, its view, its replica of the stream and its mirrors.

import type { DiskList } from '../../../src/storage/disks/disk-records.ts';
import { DiskCipher } from '../../../src/storage/disks/disk-cipher.ts';
import { METADATA_STREAM } from '../../../src/metadata/subjects.ts';
import { VIEW_FILE } from '../../../src/metadata/view/view-file.ts';
import type { StoredState } from '../../../src/metadata/rows/view-state.ts';
import { FileValue, unlessDamaged, type NodeSource, type Tables } from './machine-reader.ts';
import { viewStateOf } from './stored-records.ts';
import { StoredShards, type Disk, type ShardCopy } from './stored-shards.ts';

export interface StoredView {
  readonly tables: Tables;
  readonly state: StoredState;
}

/** A view or a mirror, from which the metadata can be restored. */
export interface MetadataCopy {
  readonly node: number;
  readonly path: string;
  readonly device: string;
  readonly stream: string;
  /** The last change that it includes. */
  readonly applied: number;
}

const OWN_DISK: Pick<DiskList['disks'][number], 'id' | 'path' | 'store' | 'state'> = {
  id: 1,
  state: 'active',
};
const MIRROR_HEADER_BYTES = 28;
const MIRROR_FRAMES = { head: 1, image: 2, changes: 3 };

export class StoredNode {
  readonly source: NodeSource;
  readonly #indexedStores: Set<string>;
  readonly #damage = new Set<string>();
  readonly #diskList = new FileValue<DiskList>();
  readonly #pointer = new FileValue<{ readonly path: string }>();
  readonly #view = new FileValue<StoredView>();
  #disks = new Map<string, StoredShards>();

  /** See `StoredShards` for `indexedStores`. */
  constructor(source: NodeSource, indexedStores: Set<string>) {
    this.#indexedStores = indexedStores;
    this.source = source;
  }

  /** Why files of the node could not be decoded. */
  get damage(): readonly string[] {
    const ofDisks = [...this.#disks.values()].flatMap(({ disk, damage }) =>
      [...damage].map((reason) => `${disk.path}: ${reason}`),
    );
    return [...this.#damage, ...ofDisks];
  }

  /** As of the last call of `shards`. */
  get disks(): readonly Disk[] {
    return [...this.#disks.values()].map(({ disk }) => disk);
  }

  /** Undefined unless this node lists the disk, with the same store. */
  stateOf({ node, id, store }: Disk): 'active' | 'draining' | undefined {
    if (node !== this.source.id) return undefined;
    return this.#entries.find((entry) => entry.id === id && entry.store === store)?.state;
  }

  /** The shards of each disk that the node lists. */
  shards(): readonly (readonly ShardCopy[])[] {
    const { id: node, machine, directory } = this.source;
    const known = this.#disks;
    this.#disks = new Map();
    return this.#entries.map(({ id, path = `${directory}/segments`, store }) => {
      const disk = { node, machine, id, path, store, device: this.#deviceOf(`${path}/state`) };
      const name = `${id} ${disk.device} ${store} ${path}`;
      const shards = known.get(name) ?? new StoredShards(this.source, disk, this.#indexedStores);
      this.#disks.set(name, shards);
      return shards.copies();
    });
  }

  view(): StoredView | undefined {
    const { liveFiles: files } = this.source;
    const path = this.#viewFile;
    return this.#view.get(files, path, () =>
      this.decode(path, () => {
        const tables = files.tables(path);
        return tables && { tables, state: viewStateOf(tables) };
      }),
    );
  }

  /** The last sequence in the node's replica of the metadata stream; undefined if it has none. */
  replicaSequence(): number | undefined {
    return this.source.liveFiles.lastSequence(`${this.#metadataDirectory}/nats/store`, METADATA_STREAM);
  }

  /** Reads every mirror completely. */
  metadataCopies(): readonly MetadataCopy[] {
    const state = this.view()?.state;
    const mirrors = this.disks.map((disk) => `${disk.path}/metadata-mirror`);
    const positions = [
      state && { path: this.#viewFile, stream: state.stream, applied: state.position.applied },
      ...mirrors.map((path) => this.#mirrorAt(path)),
    ];
    return positions
      .filter((position) => position !== undefined)
      .map((position) => ({ ...position, node: this.source.id, device: this.#deviceOf(position.path) }));
  }

  decode<T>(what: string, decode: () => T): T | undefined {
    return unlessDamaged(decode, (reason) => this.#damage.add(`${what}: ${reason}`));
  }

  get #entries(): readonly (typeof OWN_DISK)[] {
    return this.#json(this.#diskList, 'disks.json')?.disks ?? [OWN_DISK];
  }

  get #metadataDirectory(): string {
    return this.#json(this.#pointer, 'metadata-path.json')?.path ?? this.source.directory;
  }

  get #viewFile(): string {
    return `${this.#metadataDirectory}/view/${VIEW_FILE}`;
  }

  #json<T>(value: FileValue<T>, name: string): T | undefined {
    const { files, directory } = this.source;
    const path = `${directory}/${name}`;
    return value.get(files, path, () => this.decode(path, () => JSON.parse(String(files.read(path)))));
  }

  #deviceOf(path: string): string {
    return `${this.source.machine}:${this.source.liveFiles.stat(path)?.device}`;
  }

  /** Undefined unless the mirror has a whole image of the view. */
  #mirrorAt(path: string): Omit<MetadataCopy, 'node' | 'device'> | undefined {
    const { files, keyFile } = this.source;
    const [bytes, key] = [files.read(path), files.read(keyFile)];
    if (bytes === undefined || key === undefined) return undefined;
    let [head, imageBytes, applied] = [{ stream: '', bytes: NaN, applied: 0 }, 0, 0];
    for (const frame of framesOf(bytes, new DiskCipher(key))) {
      if (frame[0] === MIRROR_FRAMES.head) head = JSON.parse(frame.toString('utf8', 1));
      if (frame[0] === MIRROR_FRAMES.image) imageBytes += frame.length - 1;
      if (frame[0] === MIRROR_FRAMES.changes) applied = frame.readDoubleBE(9);
    }
    if (imageBytes !== head.bytes) return undefined;
    return { path, stream: head.stream, applied: Math.max(applied, head.applied) };
  }
}

/** The frames of a mirror, up to the first that fails authentication. */
function* framesOf(mirror: Buffer, cipher: DiskCipher): Generator<Buffer> {
  const place = Buffer.concat([mirror.subarray(0, MIRROR_HEADER_BYTES)], MIRROR_HEADER_BYTES + 8);
  for (let at = MIRROR_HEADER_BYTES; at + 4 <= mirror.length;) {
    const end = at + 4 + mirror.readUInt32BE(at);
    place.writeBigUInt64BE(BigInt(at), MIRROR_HEADER_BYTES);
    const frame = cipher.decrypt(mirror.subarray(at + 4, end), place);
    if (frame === undefined) return;
    yield frame;
    at = end;
  }
}
