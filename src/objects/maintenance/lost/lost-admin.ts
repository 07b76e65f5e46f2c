// Answers `s3.admin.listlost` and `s3.admin.discardlost`. Both check the shards during the request, and keep
// nothing between two pages.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { Scheduler } from '../../../base/scheduler/scheduler.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { TimeSlice } from '../../../base/platform/steps.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import { noteDiscards } from './discard-notes.ts';
import { discardRecord } from './discard-record.ts';
import { findUnreadable, isVersion, type Finding, type Probes } from './find-unreadable.ts';

/** A request that finds nothing ends after this time, and the caller continues with the next one. */
const REQUEST_MS = 2_000;
/** A disk or a node may return, so a discard must be committed this soon after its check has ended. */
const AFTER_CHECK_MS = 30_000;
/** The corresponding limit from the start of the check, which may have to read large shards. */
const WITH_CHECK_MS = 30 * 60_000;

export interface LostParts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly metadata: MetadataPlane;
  readonly scheduler: Scheduler;
  readonly probe: () => Promise<Probes>;
}

type Selection = RequestOf<'AdminListLost'>;
type Discarded = ReplyOf<'AdminDiscardLost'>['objects'][number];

export async function listLost(parts: LostParts, request: Selection): Promise<ReplyOf<'AdminListLost'>> {
  const { findings, next } = await nextFindings(parts, request);
  return { objects: findings.map(({ object }) => object), next };
}

export async function discardLost(
  parts: LostParts,
  request: RequestOf<'AdminDiscardLost'>,
): Promise<ReplyOf<'AdminDiscardLost'>> {
  if ((request.all === true) === (request.bucket !== undefined))
    throw new S3Error('InvalidRequest', 'Give either all or a bucket.');
  const { metadata, clock, random, logger } = parts;
  const beganRecently = forTheNext(clock, WITH_CHECK_MS);
  const { findings, next } = await nextFindings(parts, request);
  const endedRecently = forTheNext(clock, AFTER_CHECK_MS);
  const condition = (): boolean => beganRecently() && endedRecently();
  const discard = async ({ holder, object }: Finding): Promise<Discarded> => {
    const reason = reasonToKeep(object, request);
    if (reason !== undefined) return { ...object, outcome: 'kept', reason };
    const bucket = metadata.viewedBucket(object.bucket)?.record;
    const outcome = await discardRecord({ metadata, random, condition }, holder, bucket);
    if (outcome.kind === 'conflict')
      return { ...object, outcome: 'kept', reason: 'it changed or its check expired; try again' };
    logger.info('an operator discarded a lost object', object);
    return { ...object, outcome: 'discarded' };
  };
  await noteVersions(
    parts,
    findings.filter(({ object }) => reasonToKeep(object, request) === undefined),
  );
  const objects: Discarded[] = [];
  await inParallel(findings.entries(), async ([at, finding]) => {
    objects[at] = await discard(finding);
  });
  return { objects, next };
}

/** A version without an id has never been at another site. */
async function noteVersions(parts: LostParts, findings: readonly Finding[]): Promise<void> {
  const byBucket = new Map<string, string[]>();
  for (const { holder } of findings)
    if (isVersion(holder) && holder.record.versionId !== undefined)
      getOrCreate(byBucket, holder.bucketId, () => []).push(holder.record.versionId);
  await inParallel(byBucket, ([bucketId, versionIds]) => noteDiscards(parts, bucketId, versionIds));
}

/** Uses both clocks, because the monotonic one stops while a machine is suspended. */
function forTheNext(clock: Clock, limitMs: number): () => boolean {
  const [wallMs, monotonicMs] = [clock.nowMs(), clock.monotonicMs()];
  return () => Math.max(clock.nowMs() - wallMs, clock.monotonicMs() - monotonicMs) < limitMs;
}

function reasonToKeep(object: Finding['object'], request: RequestOf<'AdminDiscardLost'>): string | undefined {
  if (object.waiting_for !== undefined) return 'a node or a disk that does not answer may hold its shards';
  return object.partly_readable && request.partly_readable !== true ? 'it is partly readable' : undefined;
}

async function nextFindings(
  { metadata, probe, clock }: LostParts,
  { bucket, key, after = '', without_node: withoutNode }: Selection,
): Promise<{ readonly findings: readonly Finding[]; readonly next: string }> {
  if (key !== undefined && bucket === undefined) throw new S3Error('InvalidRequest', 'A key needs a bucket.');
  await metadata.blobs.catchUp();
  const bucketIds = bucket === undefined ? undefined : idsOf(metadata, bucket);
  // A copy would keep the members of this moment, but a node may join during the search.
  const nodes = Object.assign(await probe(), { withoutNode });
  const endMs = clock.monotonicMs() + REQUEST_MS;
  const slice = new TimeSlice();
  for (let from: Buffer = Buffer.from(after, 'base64url'); ;) {
    const page = await findUnreadable(metadata, nodes, { bucketIds, from });
    const findings = page.findings.filter(({ holder }) => key === undefined || holder.key === key);
    if (page.next === undefined || findings.length > 0 || clock.monotonicMs() > endMs)
      return { findings, next: page.next?.toString('base64url') ?? '' };
    from = page.next;
    if (slice.isOver) await slice.pause();
  }
}

/** Snapshots may hold deleted buckets of the same name. */
function idsOf(metadata: MetadataPlane, name: string): readonly string[] {
  const live = metadata.viewedBucket(name)?.record ?? [];
  const held = metadata.snapshots.viewedAll().flatMap(({ buckets }) => buckets);
  const ids = new Set([live, held].flat().flatMap((bucket) => (bucket.name === name ? bucket.id : [])));
  if (ids.size === 0) throw new S3Error('NoSuchBucket', `There is no bucket ${name}.`);
  return [...ids];
}
