// Lists the shards that one disk really holds: those of its index, and those that a start would add from the
// sidecars (docs/formats.md). It authenticates the row and every fragment of each.
//
// A shard is verified once, and again only if its file was replaced or has done more than grow.

import { crc32 } from 'node:zlib';
import { unwrapWith, type KeyRing } from '../../../src/storage/segments/format/data-key.ts';
import {
  extentBytes,
  FILE_HEADER_BYTES,
  FRAGMENT_BYTES,
  fragmentsOf,
} from '../../../src/storage/segments/format/extent.ts';
import { FragmentCodec } from '../../../src/storage/segments/format/fragment.ts';
import {
  decodeRow,
  ENTRY_STEP_BYTES,
  entryBytes,
  type SidecarRow,
} from '../../../src/storage/segments/format/sidecar-row.ts';
import { decodeState } from '../../../src/storage/segments/format/state-file.ts';
import {
  FileValue,
  stampOf,
  unlessDamaged,
  type FileState,
  type NodeSource,
  type TableRow,
} from './machine-reader.ts';
import { addToSample, SAMPLE_BYTES } from './parity-check.ts';

export interface Disk {
  readonly node: number;
  readonly machine: string;
  /** Its number on the node. */
  readonly id: number;
  readonly path: string;
  /** The id of the store that the node expects there. */
  readonly store: string | undefined;
  /** The same for all disks that fail together. */
  readonly device: string;
}

export interface ShardCopy {
  readonly write: string;
  readonly index: number;
  readonly disk: Disk;
  /** See `placeOf`. */
  readonly place: string;
  /** The length, the CRC and a sample of its data; undefined if it is corrupt. */
  readonly content:
    { readonly lengthBytes: number; readonly crc: number; readonly sample: Uint8Array } | undefined;
  /** Only a sidecar has it yet, so its commit may still fail. */
  readonly isLate: boolean;
  /** It is corrupt, and the simulation has flipped a bit of its row or its fragments. */
  readonly isFlipped: boolean;
}

type Verified = Pick<ShardCopy, 'content' | 'isFlipped'>;

interface Index {
  /** By their key and value, as text. */
  readonly rows: ReadonlyMap<string, TableRow>;
  /** For some segments, the offset in the sidecar from which the index may lack rows. */
  readonly marks: ReadonlyMap<number, number>;
}

interface Store {
  readonly id: string;
  readonly keys: KeyRing;
  readonly nextSegment: number;
}

/** What is known of the two files of a segment. */
interface Segment {
  readonly files: readonly (FileState | undefined)[];
  /** By the key and value of their index rows. */
  readonly indexed: Map<string, ShardCopy>;
  /** By their offsets in the sidecar. */
  readonly entries: Map<number, { readonly copy: ShardCopy; readonly bytes: number }>;
}

const SEGMENT_AT = 4;
const EXTENT_AT = 12;
const ENTRY_AT = 76;
const ENTRY_LENGTH_AT = 84;
const MARK_BYTES = 16;

export class StoredShards {
  readonly disk: Disk;
  /** Why something on the disk could not be read. */
  readonly damage = new Set<string>();
  readonly #node: NodeSource;
  readonly #indexedStores: Set<string>;
  readonly #store = new FileValue<Store>();
  readonly #index = new FileValue<Index>();
  #segments = new Map<number, Segment>();
  #stamp = '';
  #copies: readonly ShardCopy[] = [];

  /** `indexedStores` collects the ids of the stores that have ever had an index. */
  constructor(node: NodeSource, disk: Disk, indexedStores: Set<string>) {
    this.#indexedStores = indexedStores;
    this.#node = node;
    this.disk = disk;
  }

  /** The same array for as long as the disk does not change. */
  copies(): readonly ShardCopy[] {
    const { files } = this.#node;
    const { path, store: storeId } = this.disk;
    const indexFile = `${path}/index/data.mdb`;
    // A row is written after its shard, so the index is read first.
    const indexStamp = stampOf(files.stat(indexFile));
    const index = this.#index.get(files, indexFile, () => this.#decode(() => this.#readIndex(indexFile)));
    const store = this.#store.get(files, `${path}/state`, () => this.#decode(() => this.#readStore()));
    const isExpected = store !== undefined && store.id === (storeId ?? store.id);
    this.#segments = isExpected ? this.#listSegments(store) : new Map();
    const stamps = [...this.#segments.values()].flatMap((segment) => segment.files.map(stampOf));
    const stamp = `${isExpected} ${indexStamp} ${stamps.join()}`;
    if (stamp !== this.#stamp) this.#copies = isExpected ? this.#list(index, store) : [];
    this.#stamp = stamp;
    return this.#copies;
  }

  #decode<T>(decode: () => T): T | undefined {
    return unlessDamaged(decode, (reason) => this.damage.add(reason));
  }

  #readStore(): Store {
    const { files, keyFile } = this.#node;
    const { storeId, keySlots, nextSegment } = decodeState(
      files.read(`${this.disk.path}/state`) ?? Buffer.alloc(0),
    );
    const masterKeys = [files.read(keyFile)].filter((key) => key !== undefined);
    return { id: storeId.toString('hex'), keys: unwrapWith(masterKeys, storeId, keySlots).keys, nextSegment };
  }

  #readIndex(path: string): Index | undefined {
    const tables = this.#node.files.tables(path);
    if (tables === undefined) return undefined;
    const rows = new Map<string, TableRow>();
    for (const row of tables('shards'))
      rows.set(row.key.toString('latin1') + row.value.toString('latin1'), row);
    const marks = new Map<number, number>();
    for (const { key, value } of tables('about')) {
      if (key.toString() !== 'sidecar marks') continue;
      for (let at = 4; at + MARK_BYTES < value.length; at += MARK_BYTES)
        marks.set(numberAt(value, at), numberAt(value, at + 8));
    }
    return { rows, marks };
  }

  #listSegments({ nextSegment }: Store): Map<number, Segment> {
    const { files } = this.#node;
    const segments = new Map<number, Segment>();
    for (const name of [...(files.list(`${this.disk.path}/segments`) ?? [])].sort()) {
      if (!/^[0-9a-f]{16}\.idx$/.test(name)) continue;
      const number = Number.parseInt(name, 16);
      // The store refuses to open beside a segment that its state file does not know.
      if (number >= nextSegment) continue;
      const now = [files.stat(this.#pathOf(number, 'idx')), files.stat(this.#pathOf(number, 'seg'))];
      const known = this.#segments.get(number);
      const isKept = known?.files.every((before, at) => hasOnlyGrown(before, now[at])) === true;
      const { indexed, entries } = isKept ? known : { indexed: new Map(), entries: new Map() };
      segments.set(number, { files: now, indexed, entries });
    }
    return segments;
  }

  /** After the loss of the index, the result is what `s3d rebuild-index` would find. */
  #list(index: Index | undefined, { id, keys }: Store): readonly ShardCopy[] {
    if (index !== undefined) this.#indexedStores.add(id);
    if (!this.#indexedStores.has(id)) return [];
    const copies = new Map<string, ShardCopy>();
    const marks = index?.marks ?? [...this.#segments.keys()].map((number) => [number, FILE_HEADER_BYTES]);
    for (const [number, mark] of marks)
      for (const copy of this.#lateCopies(number, mark, keys)) copies.set(copy.place, copy);
    for (const [text, row] of index?.rows ?? []) {
      const copy = this.#indexedCopy(text, row, keys);
      if (copy !== undefined) copies.set(copy.place, copy);
    }
    return [...copies.values()];
  }

  #indexedCopy(text: string, { key, value }: TableRow, keys: KeyRing): ShardCopy | undefined {
    const number = value.length > ENTRY_LENGTH_AT + 4 ? numberAt(value, SEGMENT_AT) : NaN;
    const segment = this.#segments.get(number);
    const known = segment?.indexed.get(text);
    if (known !== undefined) return known;
    const name = { write: key.toString('hex', 0, 16), index: key.readUInt16BE(key.length - 2) };
    const corrupt = this.#copyOf(name);
    if (
      Number.isNaN(number) ||
      value.readUInt32BE(value.length - 4) !== crc32(value.subarray(0, -4), crc32(key))
    )
      return corrupt;
    if (segment === undefined) return undefined;
    const copy = { ...corrupt, ...this.#verifyNamedBy(value, name, keys) };
    // The bytes of any other shard may yet be synced.
    if (copy.content !== undefined || copy.isFlipped) segment.indexed.set(text, copy);
    return copy;
  }

  #copyOf({ write, index }: Pick<ShardCopy, 'write' | 'index'>): ShardCopy {
    const place = placeOf(write, { index, node: this.disk.node });
    return { write, index, disk: this.disk, place, content: undefined, isLate: false, isFlipped: false };
  }

  /** The index row and the row in the sidecar must agree. */
  #verifyNamedBy(
    value: Buffer,
    name: Pick<ShardCopy, 'write' | 'index'>,
    keys: KeyRing,
  ): Verified | undefined {
    const place = { segment: numberAt(value, SEGMENT_AT), offset: numberAt(value, ENTRY_AT) };
    const sidecar = this.#pathOf(place.segment, 'idx');
    const length = value.readUInt32BE(ENTRY_LENGTH_AT);
    const entry = this.#node.files.read(sidecar, place.offset, length);
    const row = entry && decodeRow(entry, keys, place);
    if (row === undefined)
      return { content: undefined, isFlipped: this.#hasFlip(sidecar, place.offset, length) };
    if (row.extent.offset !== numberAt(value, EXTENT_AT)) return undefined;
    if (row.identity.key.writeId !== name.write || row.identity.key.index !== name.index) return undefined;
    const late = this.#segments.get(place.segment)!.entries.get(place.offset)?.copy;
    const { content, isFlipped } = late ?? this.#verify(row, keys);
    return { content, isFlipped };
  }

  *#lateCopies(number: number, mark: number, keys: KeyRing): Generator<ShardCopy> {
    const segment = this.#segments.get(number);
    const end = segment?.files[0]?.sizeBytes ?? 0;
    let rest: { readonly from: number; readonly bytes: Buffer | undefined } | undefined;
    for (let offset = mark; segment !== undefined && offset < end;) {
      if (!segment.entries.has(offset)) {
        rest ??= { from: offset, bytes: this.#node.files.read(this.#pathOf(number, 'idx'), offset) };
        this.#addEntry(rest.bytes?.subarray(offset - rest.from), { segment: number, offset }, keys);
      }
      const entry = segment.entries.get(offset);
      if (entry !== undefined) yield entry.copy;
      offset += entry?.bytes ?? ENTRY_STEP_BYTES;
    }
  }

  /** Adds nothing for an entry that may be torn. */
  #addEntry(bytes: Buffer | undefined, place: { segment: number; offset: number }, keys: KeyRing): void {
    const row = bytes && decodeRow(bytes, keys, place);
    if (row === undefined) return;
    const verified = this.#verify(row, keys);
    if (verified.content === undefined && !verified.isFlipped) return;
    const { writeId: write, index } = row.identity.key;
    const copy = { ...this.#copyOf({ write, index }), ...verified, isLate: true };
    this.#segments.get(place.segment)!.entries.set(place.offset, { copy, bytes: entryBytes(row) });
  }

  #verify(row: SidecarRow, keys: KeyRing): Verified {
    const { extent } = row;
    const path = this.#pathOf(extent.segment, extent.isInline ? 'idx' : 'seg');
    const content = this.#contentOf(path, row, keys);
    return { content, isFlipped: !content && this.#hasFlip(path, extent.offset, extentBytes(extent)) };
  }

  #hasFlip(path: string, offset: number, length: number): boolean {
    return (
      this.#node.files.stat(path)?.flippedAt?.some((at) => at >= offset && at < offset + length) === true
    );
  }

  #contentOf(path: string, { identity, extent }: SidecarRow, keys: KeyRing): ShardCopy['content'] {
    const bytes = this.#node.files.read(path, extent.offset, extentBytes(extent));
    if (bytes?.length !== extentBytes(extent)) return undefined;
    return this.#decode(() => {
      const codec = new FragmentCodec(keys.keyOf(extent), identity, extent);
      const sample = new Uint8Array(SAMPLE_BYTES);
      let crc = 0;
      for (let at = 0; at < fragmentsOf(extent.lengthBytes); at += 1) {
        const fragment = codec.open(at, bytes, at * FRAGMENT_BYTES);
        crc = crc32(fragment, crc);
        addToSample(sample, fragment);
      }
      return { lengthBytes: extent.lengthBytes, crc, sample };
    });
  }

  #pathOf(segment: number, extension: 'idx' | 'seg'): string {
    return `${this.disk.path}/segments/${segment.toString(16).padStart(16, '0')}.${extension}`;
  }
}

/** Names a shard on a node, whichever disk has it. */
export function placeOf(write: string, { index, node }: Readonly<Record<'index' | 'node', number>>): string {
  return `${write} ${index} ${node}`;
}

function hasOnlyGrown(before: FileState | undefined, now: FileState | undefined): boolean {
  if (before === undefined || now === undefined) return before === now;
  if (before.identity !== now.identity) return false;
  if (now.rewrites !== undefined) return now.rewrites === before.rewrites;
  return before.version === now.version || now.sizeBytes > before.sizeBytes;
}

function numberAt(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64BE(at));
}
