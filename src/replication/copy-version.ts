// One version on its way to one destination, and what its record says afterwards.

import type { ReplicationRule } from '../contracts/bucket-settings.ts';
import type { BucketRecord, CopyRecord, ObjectRecord, RevisedProperty } from '../contracts/records.ts';
import { PredastoreError } from '../core/errors.ts';
import { versionName } from '../metadata/subjects.ts';
import { withCopy, type Owed } from '../objects/copy-state.ts';
import type { ObjectStore } from '../objects/object-store.ts';
import { replicationRules } from '../objects/replication-rules.ts';
import { digestsOf, headersOf, ownerHeadersOf, replicaHeadersOf } from './copy-headers.ts';
import type { OpenUploads } from './open-uploads.ts';
import { travelsInParts } from './part-plan.ts';
import type { RemoteBucket, RemoteSite, SiteAnswer, SiteDone, SiteRefusal } from './remote-site.ts';
import { sendChanges } from './send-changes.ts';
import { sendParts } from './send-parts.ts';
import type { SitePace } from './site-pace.ts';
import type { TransferGate } from './transfer-gate.ts';

const WORTH_ASKING_BYTES = 1024 * 1024;

export interface CopyParts {
  readonly objects: Pick<ObjectStore, 'get' | 'head' | 'revise'>;
  readonly newRequestId: () => string;
  readonly site: RemoteSite;
  readonly uploads: OpenUploads;
  readonly gate: TransferGate;
  readonly pace: SitePace;
}

export interface VersionToCopy {
  readonly bucket: BucketRecord;
  readonly key: string;
  readonly record: Omit<ObjectRecord, 'blobs' | 'parts'>;
  readonly isCurrent: boolean;
  /** Undefined: it counts as copied, and somebody wants to know. */
  readonly owed: Owed | undefined;
  /** The rule that takes it to this destination. */
  readonly rule: ReplicationRule;
  /** Of the other site. */
  readonly to: string;
}

/** `skipped`: it is there, or gone here. */
export type CopyEnding =
  | { readonly kind: 'copied'; readonly bytes: number }
  | { readonly kind: 'failed'; readonly reason: string }
  | { readonly kind: 'skipped' };

/** Throws where the site cannot be reached: then nothing is decided. */
export async function copyVersion(
  parts: CopyParts,
  version: VersionToCopy,
  signal: AbortSignal,
): Promise<CopyEnding> {
  const { record, rule, isCurrent } = version;
  const copy = record.copies?.[rule.Destination.Bucket];
  const place = parts.site.bucket(version.to, ownerHeadersOf(rule));
  if (await isThere(place, version, copy)) return refresh(parts, { ...version, place }, copy);
  // A store with names of its own puts whatever comes on top: an old version would hide the newer ones.
  if (copy?.version !== undefined && !isCurrent) return SKIPPED;
  const answer = await send(parts, { ...version, place }, signal);
  if (answer === undefined) return SKIPPED;
  if (answer.kind === 'refused') return settle(parts, version, { copy, bytes: 0, refusal: answer });
  const made = nameOf(record, answer);
  // It may have been there, with its answer lost: then what was changed meanwhile did not come with the bytes.
  const names = new Set([...revisedOf(record), ...(record.acl === undefined ? [] : (['acl'] as const))]);
  const refusal = await sendLater(place, version, made, [...names]);
  return settle(parts, version, { copy: made, bytes: record.size, refusal });
}

/** The bytes are there. */
async function refresh(
  parts: CopyParts,
  version: PlacedVersion,
  copy: CopyRecord | undefined,
): Promise<CopyEnding> {
  const { record, owed, isCurrent, place } = version;
  if (owed === undefined && (copy?.state ?? record.replication) === 'COMPLETED') return SKIPPED;
  // In a store without versions an older one is gone.
  const isReplaced = copy?.version === '' && !isCurrent;
  const names = owed === 'changes' && !isReplaced ? revisedOf(record) : [];
  return settle(parts, version, { copy, bytes: 0, refusal: await sendLater(place, version, copy, names) });
}

const SKIPPED = { kind: 'skipped' } as const;

type Name = Pick<CopyRecord, 'version' | 'etag'>;

/** What a store calls its copy that keeps no names of others; one without versions gives none. */
function nameOf({ versionId, etag }: VersionToCopy['record'], { headers, text }: SiteDone): Name {
  const given = headers['x-amz-version-id'];
  const version = typeof given === 'string' ? given : '';
  if (version === versionId) return {};
  // That of an upload in parts stands in the document.
  const tag = (headers.etag ?? /<ETag>([^<]*)</.exec(text)?.[1] ?? '').replace(/"|&quot;|&#34;/g, '');
  return tag === '' || tag === etag ? { version } : { version, etag: tag };
}

function revisedOf({ revised = {} }: VersionToCopy['record']): readonly RevisedProperty[] {
  return Object.keys(revised) as RevisedProperty[];
}

/** What does not travel with the bytes. */
async function sendLater(
  to: RemoteBucket,
  { bucket, key, record, rule }: VersionToCopy,
  copy: Name | undefined,
  names: readonly RevisedProperty[],
): Promise<SiteRefusal | undefined> {
  const staysHere = rule.Destination.AccessControlTranslation !== undefined;
  const versionId = copy?.version ?? record.versionId;
  const changed = {
    to,
    key,
    versionId: versionId === '' ? undefined : versionId,
    record,
    bucketOwner: bucket.account,
  };
  return sendChanges(
    changed,
    names.filter((name) => name !== 'acl' || !staysHere),
  );
}

interface Settlement {
  readonly copy: Name | undefined;
  /** That were sent. */
  readonly bytes: number;
  readonly refusal: SiteRefusal | undefined;
}

async function settle(
  { objects, newRequestId }: CopyParts,
  { bucket, key, record, rule, owed }: VersionToCopy,
  { copy, bytes, refusal }: Settlement,
): Promise<CopyEnding> {
  const rules = replicationRules(bucket, key, record);
  const sent = JSON.stringify(record.revised);
  const outcome = await objects.revise({
    bucket,
    key,
    versionId: versionName(record),
    change: (properties) => {
      const isStale = JSON.stringify(properties.revised) !== sent;
      const state = refusal !== undefined ? 'FAILED' : isStale ? 'CHANGED' : 'COMPLETED';
      return withCopy(properties, rule, { ...copy, state }, rules);
    },
    markersToo: true,
    requestId: newRequestId(),
  });
  // It is there, but nobody wrote that down.
  if (outcome.kind === 'conflict')
    throw new PredastoreError('metadata-unavailable', 'others keep changing the version');
  if (refusal !== undefined) return { kind: 'failed', reason: refusal.reason };
  return bytes === 0 && owed !== 'changes' && record.size > 0 ? SKIPPED : { kind: 'copied', bytes };
}

/**
 * Asked where the bytes are worth the question: a copy may have arrived without our hearing of it, and what once came from there is most
 * likely still there.
 */
async function isThere(to: RemoteBucket, version: VersionToCopy, copy?: CopyRecord): Promise<boolean> {
  const { record, isCurrent } = version;
  const isNew = copy === undefined && record.replication === 'PENDING';
  const versionId = copy?.version ?? record.versionId;
  if (versionId === undefined || (isNew && record.size < WORTH_ASKING_BYTES)) return false;
  if (versionId === '') return !isCurrent || isNewest(to, version, copy);
  return hasVersion(to, version, { ...copy, version: versionId });
}

async function hasVersion(to: RemoteBucket, version: VersionToCopy, copy: Name): Promise<boolean> {
  const { key, record, isCurrent } = version;
  const answer = await to.send({ method: 'HEAD', key, query: { versionId: copy.version ?? '' } });
  if (answer.kind === 'refused') {
    if (record.deleteMarker !== true) return false;
    // A store that gives markers names of its own may not find them by these: then nothing is there to be seen.
    return answer.status === 405 || (copy.version !== record.versionId && isNewest(to, version, copy));
  }
  const named = answer.headers['x-amz-version-id'];
  // Garage has names for versions, and the newest one only.
  if (named === undefined && record.versionId !== copy.version)
    return !isCurrent || isNewest(to, version, copy);
  return named === copy.version;
}

/** In a store without versions, which has the newest one only. */
async function isNewest(
  to: RemoteBucket,
  { key, record }: VersionToCopy,
  copy: Name | undefined,
): Promise<boolean> {
  const answer = await to.send({ method: 'HEAD', key });
  if (record.deleteMarker === true) return answer.kind === 'refused';
  return answer.kind === 'done' && answer.headers.etag === `"${copy?.etag ?? record.etag}"`;
}

interface PlacedVersion extends VersionToCopy {
  readonly place: RemoteBucket;
}

async function send(
  parts: CopyParts,
  version: PlacedVersion,
  signal: AbortSignal,
): Promise<SiteAnswer | undefined> {
  const { record, key, place: to, rule } = version;
  const replica = replicaHeadersOf(record);
  if (record.deleteMarker === true) return to.send({ method: 'DELETE', key, headers: replica });
  const headers = headersOf(record, rule);
  if (!travelsInParts(record))
    return isLocked(record)
      ? KEY_NEEDED
      : sendWhole(parts, version, { ...headers, ...digestsOf(record), ...replica });
  const source = { bucket: version.bucket, key, versionId: versionName(record) };
  const found = await parts.objects.head({ ...source, conditions: {}, recordOnly: true });
  if (found.kind !== 'found') return undefined;
  if (isLocked(found.record)) return KEY_NEEDED;
  const { id: bucketId } = version.bucket;
  const transfer = { bucketId, key, version: source.versionId, to: rule.Destination.Bucket };
  return sendParts(parts, { to, source, record: found.record, transfer, headers, replica }, signal);
}

const KEY_NEEDED: SiteRefusal = { kind: 'refused', status: 400, reason: 'CustomerKeyNeeded' };

/** Under a key that only clients have. */
function isLocked({ customerKey, kms }: Pick<ObjectRecord, 'customerKey' | 'kms'>): boolean {
  return customerKey !== undefined && kms === undefined;
}

async function sendWhole(
  { objects, gate, pace }: CopyParts,
  { bucket, key, record, place }: PlacedVersion,
  headers: Readonly<Record<string, string>>,
): Promise<SiteAnswer | undefined> {
  const put = async (): Promise<SiteAnswer | undefined> => {
    const found = await objects.get({
      bucket,
      key,
      versionId: versionName(record),
      conditions: {},
      // The rule of the owner says that it leaves.
      permitKms: () => Promise.resolve(),
    });
    if (found.kind !== 'found') return undefined;
    return place.send({ method: 'PUT', key, headers, body: pace.paced(found.body) });
  };
  return record.size < WORTH_ASKING_BYTES ? put() : gate.pass(put);
}
