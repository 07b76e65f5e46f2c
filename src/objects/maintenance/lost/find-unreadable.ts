// Finds the records whose bytes cannot be read, one page at a time, and describes them for an operator.
//
// Invariant: a record is reported only if a current view still has it with the same shards after the nodes
// were asked. Shards that were deleted or moved meanwhile are therefore never taken for lost.

import type { ReplyOf } from '../../../contracts/operations.ts';
import type { BlobRecord, ObjectRecord } from '../../../contracts/records.ts';
import { sumOf } from '../../../base/core/amounts.ts';
import type { BlobHolder, HolderPage, HolderQuery } from '../../../metadata/ledger/blob-holders.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import { LOST_RECORD } from '../../../metadata/snapshots/snapshot-lookup.ts';
import { versionName } from '../../../metadata/subjects.ts';
import type { RecordFault } from '../../record-probe.ts';
import type { SecretProbe } from './missing-secrets.ts';
import { probeBlobs, type BlobFault, type ProbeParts } from './shard-probe.ts';

/** The limits of the reply's schema. */
const PAGE_RECORDS = 100;
const SNAPSHOT_NAMES_MAX = 10;

const WITHOUT_RECORD = { state: 'lost', size: 0, lost_bytes: 0, partly_readable: false } as const;
const HELD_BY = { object: 'current', version: 'version', retained: 'snapshot', part: 'upload' } as const;

export type UnreadableObject = ReplyOf<'AdminListLost'>['objects'][number];

export interface Finding {
  readonly holder: BlobHolder;
  readonly object: UnreadableObject;
}

export interface FindingsPage {
  readonly findings: readonly Finding[];
  /** Undefined after the last page. */
  readonly next: Buffer | undefined;
}

export interface Probes extends ProbeParts {
  readonly secretFault: SecretProbe;
}

export async function findUnreadable(
  metadata: MetadataPlane,
  probe: Probes,
  query: Omit<HolderQuery, 'limit'>,
): Promise<FindingsPage> {
  const { rows, next } = metadata.blobs.holderPage({ ...query, limit: PAGE_RECORDS });
  const faults = await probeBlobs(
    probe,
    rows.flatMap(({ blobs }) => blobs),
  );
  const keyless = await keylessRows(probe, rows);
  const marked = new Set(rows.filter((row) => row.blobs.length === 0 && row.read()?.record === LOST_RECORD));
  if (faults.size + keyless.size + marked.size === 0) return { findings: [], next };
  const nameOf = await bucketNames(metadata);
  await metadata.blobs.catchUp();
  const byPlace = new Map([...faults].map(([blob, fault]) => [placeOf(blob), fault]));
  const findings = rows.flatMap((row) => {
    const withoutKey = keyless.get(row);
    const holder =
      withoutKey !== undefined || marked.has(row) || row.blobs.some((blob) => faults.has(blob))
        ? row.read()
        : undefined;
    if (holder === undefined) return [];
    const ofSecret = withoutKey?.revision === holder.revision ? withoutKey.fault : undefined;
    const own = holder.record.blobs.map((blob) => ofSecret ?? byPlace.get(placeOf(blob)));
    const isMarked = holder.record === LOST_RECORD;
    if (!isMarked && own.every((fault) => fault === undefined)) return [];
    const names = { bucket: nameOf(holder.bucketId), ...namesOf(holder), ...snapshotsOf(metadata, holder) };
    return { holder, object: { ...names, ...(isMarked ? WITHOUT_RECORD : extentOf(holder, own)) } };
  });
  return { findings, next };
}

/** Whether clients can list the record in its bucket, unlike a part or what only snapshots hold. */
export function isVersion(holder: BlobHolder): holder is BlobHolder & { readonly record: ObjectRecord } {
  return holder.kind === 'object' || holder.kind === 'version';
}

/** The verdict of `findUnreadable` on one record. The caller must check that it is still stored. */
export async function recordFaultOf(probe: Probes, record: ObjectRecord): Promise<RecordFault | undefined> {
  const faults = await probeBlobs(probe, record.blobs);
  const ofSecret = await probe.secretFault(record);
  if (faults.size === 0 && ofSecret === undefined) return undefined;
  const extent = extentOf(
    { record },
    record.blobs.map((blob) => ofSecret ?? faults.get(blob)),
  );
  if (extent.state === 'unavailable' || extent.waiting_for !== undefined) return 'unavailable';
  return extent.partly_readable ? 'partly-lost' : 'lost';
}

type Row = HolderPage['rows'][number];

/** The rows whose KMS secret is missing, with the revision that was checked. */
async function keylessRows({ secretFault }: Probes, rows: readonly Row[]) {
  const keyless = new Map<Row, { readonly revision: number; readonly fault: BlobFault }>();
  for (const row of rows) {
    const holder = row.read();
    if (holder === undefined || holder.kind === 'part') continue;
    const fault = await secretFault(holder.record);
    if (fault !== undefined) keyless.set(row, { revision: holder.revision, fault });
  }
  return keyless;
}

function placeOf({ write, nodes }: BlobRecord): string {
  return `${write} ${nodes.join()}`;
}

/** Snapshots remember the name of a bucket that was deleted. */
async function bucketNames({ buckets, snapshots }: MetadataPlane): Promise<(bucketId: string) => string> {
  const names = new Map((await buckets.list()).map(({ record }) => [record.id, record.name]));
  return (bucketId) =>
    names.get(bucketId) ??
    snapshots.viewedOf(bucketId)[0]?.buckets.find(({ id }) => id === bucketId)?.name ??
    bucketId;
}

function namesOf(
  holder: BlobHolder,
): Pick<UnreadableObject, 'key' | 'held_by' | 'version_id' | 'replica_id' | 'upload_id' | 'part_number'> {
  const common = { key: holder.key, held_by: HELD_BY[holder.kind] };
  if (holder.kind === 'part')
    return { ...common, upload_id: holder.uploadId, part_number: holder.record.number };
  const { versionId, nullVersion } = holder.record;
  if (holder.kind !== 'version' && versionId === undefined) return common;
  const replica = nullVersion === true && versionId !== undefined && { replica_id: versionId };
  return { ...common, version_id: versionName(holder.record), ...replica };
}

function snapshotsOf(
  { snapshots }: MetadataPlane,
  { snapshots: numbers }: BlobHolder,
): Pick<UnreadableObject, 'snapshots' | 'snapshot_count'> {
  if (numbers.length === 0) return {};
  const newest = numbers.slice(-SNAPSHOT_NAMES_MAX);
  return {
    snapshots: newest.map((number) => snapshots.viewed(number)?.name ?? String(number)),
    snapshot_count: numbers.length,
  };
}

/** `faults` has an entry for each blob of the record. */
function extentOf(
  { record }: Pick<BlobHolder, 'record'>,
  faults: readonly (BlobFault | undefined)[],
): Pick<UnreadableObject, 'state' | 'size' | 'lost_bytes' | 'partly_readable' | 'waiting_for'> {
  const lost = record.blobs.filter(
    (_, at) => faults[at]?.kind === 'lost' || faults[at]?.kind === 'partly-lost',
  );
  const nodes = new Set(faults.flatMap((fault) => fault?.waitingFor ?? []));
  return {
    state: lost.length > 0 ? 'lost' : 'unavailable',
    size: record.size,
    lost_bytes: sumOf(lost, ({ size }) => size),
    partly_readable: lost.length > 0 && faults.some((fault) => fault?.kind !== 'lost'),
    ...(nodes.size > 0 && { waiting_for: [...nodes].sort((a, b) => a - b) }),
  };
}
