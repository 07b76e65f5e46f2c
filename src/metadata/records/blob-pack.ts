// Validates the blobs of a record, and packs the blobs and parts of a large object into one compressed
// string. That string is the only part of a record that is not readable JSON.
//
// A record must fit into one NATS message, but an object of 10,000 parts has 10,000 blobs, or 2 MB of plain
// JSON. A pack stores them by column, and stores each distinct layout (the code and the place of a blob)
// once, as base64(deflateRaw(JSON)). The measured worst case is 0.68 MB with a SHA-256 for every part, and
// 0.23 MB without checksums. With the origins of re-encoded blobs it is 0.75 MB.

import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { BlobRecord, PartSummary } from '../../contracts/records.ts';
import {
  checked,
  count,
  fields,
  is,
  list,
  oneOf,
  text,
  that,
  type Check,
  type TypeOf,
} from '../../contracts/stored-fields.ts';
import { DISK_KINDS } from '../../base/core/disk-kind.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { isWriteId, NODE_ID_MAX, parseWriteId, type NodeId, type WriteId } from '../../base/core/ids.ts';
import { METADATA_PACK_BYTES_MAX, SHARDS_MAX } from '../../base/core/limits.ts';
import type { Steps } from '../../base/platform/steps.ts';

/** A higher level is slower, and does not compress random hex and base64 any better. */
const DEFLATE_LEVEL = 1;
/**
 * Accidental matches in a wide window enlarge random digits. The narrowest window saves 7 %, which a pack
 * with origins needs.
 */
const NARROW_WINDOW = { windowBits: 9 };
const WRITE_ID_DIGITS = 32;
/** No write has this id, because node ids begin at 1. */
const NO_ORIGIN = '0'.repeat(WRITE_ID_DIGITS);
/** One pack of 10,000 parts holds about 3 MB. */
const RECENT_PACKS_MAX = 4;
/** A new pack of an appended object leaves out this many blobs, because merges replace the last ones. */
const UNPACKED_BLOBS = 32;
const UNPACKED_BLOBS_MAX = 3 * UNPACKED_BLOBS;

export const node: Check<NodeId> = is(
  (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= NODE_ID_MAX,
);
const write: Check<WriteId> = is(isWriteId);
const placed = { k: count, m: count, cell: count, epoch: count, nodes: list(node) };
const isSet: Check<true> = is((value) => value === true);
const optional = { missing: list(count), fullCopy: isSet, diskKind: oneOf(...DISK_KINDS) };

/** What blobs of one object usually have in common. */
type ShardPlaces = Omit<BlobRecord, 'write' | 'origin' | 'size'>;

const hasNodePerShard = ({ k, m, nodes, missing: indices = [] }: ShardPlaces): boolean =>
  nodes.length === k + m && nodes.length <= SHARDS_MAX && indices.every((index) => index < nodes.length);

export const blob: Check<BlobRecord> = that(
  fields({ write, size: count, ...placed }, { ...optional, origin: write }),
  hasNodePerShard,
);
export const part: Check<PartSummary> = fields({ number: count, size: count }, { checksum: text });

const columns = fields(
  {
    layouts: list(that(fields(placed, optional), hasNodePerShard)),
    /** Index into `layouts`, per blob. */
    layout: list(count),
    sizes: list(count),
    /** Write ids, one after the other. */
    writes: text,
  },
  {
    /** The origin of each blob or NO_ORIGIN, one after the other. Absent: no blob was re-encoded. */
    origins: text,
    parts: fields(
      { numbers: list(count) },
      {
        /** Absent: those of the blobs. */
        sizes: list(count),
        /** Empty text: none. Absent: no part has one. */
        checksums: list(text),
      },
    ),
  },
);
type Columns = TypeOf<typeof columns>;
type PartColumns = NonNullable<Columns['parts']>;

export interface PackedFields {
  readonly blobs: readonly BlobRecord[];
  readonly parts?: readonly PartSummary[];
}

/**
 * The last packs that were decoded, newest first. A change of tags, a copy and an archived version all keep
 * the pack as it is.
 */
let recent: readonly { readonly packed: string; readonly unpacked: PackedFields }[] = [];

/**
 * The first blobs of an appended object, which its record packs. If possible they are those of its last pack,
 * so that no node encodes or decodes them again.
 */
export function blobsToPack(blobs: readonly BlobRecord[]): readonly BlobRecord[] {
  const fits = ({ blobs: first, parts }: PackedFields): boolean =>
    parts === undefined &&
    blobs.length - first.length <= UNPACKED_BLOBS_MAX &&
    first.every((one, at) => one === blobs[at]);
  return recent.find(({ unpacked }) => fits(unpacked))?.unpacked.blobs ?? blobs.slice(0, -UNPACKED_BLOBS);
}

export function* packBlobs({ blobs, parts }: PackedFields): Steps<string> {
  const known = recent.find(({ unpacked }) => unpacked.blobs === blobs && unpacked.parts === parts);
  if (known !== undefined) return known.packed;
  const { layouts, layout } = layoutColumns(blobs);
  yield;
  const sizes = blobs.map(({ size }) => size);
  const packed: Columns = {
    layouts,
    layout,
    sizes,
    writes: blobs.map(({ write }) => write).join(''),
    ...(blobs.some(({ origin }) => origin !== undefined) && {
      origins: blobs.map(({ origin }) => origin ?? NO_ORIGIN).join(''),
    }),
    ...(parts && { parts: partColumns(parts, sizes) }),
  };
  const json = Buffer.from(JSON.stringify(packed));
  yield;
  const deflated = deflateRawSync(json, {
    level: DEFLATE_LEVEL,
    ...(packed.origins !== undefined && NARROW_WINDOW),
  });
  yield;
  return deflated.toString('base64');
}

function layoutColumns(blobs: readonly BlobRecord[]): Pick<Columns, 'layouts' | 'layout'> {
  const layouts: ShardPlaces[] = [];
  const indices = new Map<string, number>();
  let index = 0;
  const layout = blobs.map((blob) => {
    const previous = layouts[index];
    if (previous !== undefined && hasSameShardPlaces(previous, blob)) return index;
    const code = `${blob.k} ${blob.m} ${blob.cell} ${blob.fullCopy === true} ${blob.diskKind ?? '-'}`;
    const name = `${code} ${blob.epoch} ${blob.nodes.join()} ${blob.missing?.join() ?? '-'}`;
    index = indices.get(name) ?? layouts.push(shardPlacesOf(blob)) - 1;
    indices.set(name, index);
    return index;
  });
  return { layouts, layout };
}

/** Throws for input that `packBlobs` did not produce. Never inflates beyond METADATA_PACK_BYTES_MAX. */
export function unpackBlobs(packed: string): PackedFields {
  const pack = recent.find((known) => known.packed === packed) ?? { packed, unpacked: decodePack(packed) };
  recent = [pack, ...recent.filter((other) => other !== pack)].slice(0, RECENT_PACKS_MAX);
  return pack.unpacked;
}

function decodePack(packed: string): PackedFields {
  const json = inflateRawSync(Buffer.from(packed, 'base64'), { maxOutputLength: METADATA_PACK_BYTES_MAX });
  const { layouts, layout, sizes, writes, origins, parts } = checked(
    columns,
    JSON.parse(json.toString('utf8')),
    'pack',
  );
  requireRows(layout.length, sizes.length, writes.length / WRITE_ID_DIGITS);
  requireRows(writes.length, origins?.length ?? writes.length);
  const blobs = sizes.map((size, at): BlobRecord => {
    const shared = layouts[layout[at] ?? -1];
    if (shared === undefined) throw new PredastoreError('metadata-corrupt', 'a packed blob without a layout');
    const write = writeIdAt(writes, at);
    const origin = origins === undefined ? undefined : writeIdAt(origins, at);
    return origin === undefined || origin === NO_ORIGIN
      ? { write, size, ...shared }
      : { write, size, ...shared, origin };
  });
  return parts === undefined ? { blobs } : { blobs, parts: unpackParts(parts, sizes) };
}

function writeIdAt(column: string, row: number): WriteId {
  return parseWriteId(column.slice(row * WRITE_ID_DIGITS, (row + 1) * WRITE_ID_DIGITS));
}

/** Whether two blobs have the same code, and their shards on the same nodes and kind of disk. */
export function hasSameShardPlaces(one: ShardPlaces, other: ShardPlaces): boolean {
  const isSameCode = one.k === other.k && one.m === other.m && one.cell === other.cell;
  const isSamePlace = one.epoch === other.epoch && isSameList(one.nodes, other.nodes);
  const isSameClass = one.fullCopy === other.fullCopy && one.diskKind === other.diskKind;
  return isSameCode && isSameClass && isSamePlace && isSameList(one.missing, other.missing);
}

function isSameList(one: readonly number[] | undefined, other: readonly number[] | undefined): boolean {
  if (one === other) return true;
  return one !== undefined && one.length === other?.length && one.every((value, at) => value === other[at]);
}

function shardPlacesOf({ k, m, cell, epoch, nodes, missing, fullCopy, diskKind }: BlobRecord): ShardPlaces {
  const marks = { ...(fullCopy && { fullCopy }), ...(diskKind && { diskKind }) };
  return { k, m, cell, epoch, nodes, ...(missing && { missing }), ...marks };
}

function partColumns(parts: readonly PartSummary[], blobSizes: readonly number[]): PartColumns {
  const sizes = parts.map(({ size }) => size);
  const asBlobs = sizes.length === blobSizes.length && sizes.every((size, at) => size === blobSizes[at]);
  return {
    numbers: parts.map(({ number }) => number),
    ...(!asBlobs && { sizes }),
    ...(parts.some(({ checksum }) => checksum !== undefined) && {
      checksums: parts.map(({ checksum }) => checksum ?? ''),
    }),
  };
}

function unpackParts(parts: PartColumns, blobSizes: readonly number[]): PartSummary[] {
  const { numbers, sizes = blobSizes, checksums } = parts;
  requireRows(numbers.length, sizes.length, checksums?.length ?? numbers.length);
  return numbers.map((number, at) => {
    const checksum = checksums?.[at] ?? '';
    const size = sizes[at] ?? 0;
    return checksum === '' ? { number, size } : { number, size, checksum };
  });
}

/** Checks that all columns have the same number of rows. */
function requireRows(rows: number, ...others: readonly number[]): void {
  if (others.every((count) => count === rows)) return;
  throw new PredastoreError('metadata-corrupt', 'packed columns of different lengths');
}
