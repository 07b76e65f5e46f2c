// Replicates one version to one destination, and records the result in the version's record.
//
// Invariants:
//   1. Every version is sent with its id, a null version with its internal one. Predastore orders versions by
//      id.
//   2. A store that orders versions by arrival gets no version after a newer one of the same key.
//   3. A replica is not sent to a bucket that it came from, unless an operator asks for a refill, or that
//      bucket still lists the version and has lost its bytes.
//   4. Nothing is sent to a Predastore bucket without versioning, where it would replace a client's object.
//   5. Verification of a completed copy never weakens its lock, and never undoes a later change there.
//   6. A delete marker that a lifecycle rule may have written is not sent (objects/removal.ts).
//   7. A verification records a missing version as pending before it sends it, so it need not await that.
//   8. A copy may be complete without a property that its store does not implement, but never without a lock.
//   9. A version whose copy is lost or discarded is sent, pending or failed. It is never excluded.

import type { CopyRecord } from '../../contracts/records.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { NULL_VERSION } from '../../base/core/ids.ts';
import { versionName } from '../../metadata/subjects.ts';
import {
  ACL_DISABLED,
  hasDisabledAcl,
  hasUnsentChange,
  mayHaveUnsentChange,
  REPLICA_CHANGE,
  takesReplicas,
  withCopy,
} from '../../objects/copy-state.ts';
import type { ReviseOutcome, ReviseRequest } from '../../objects/object-store.ts';
import { markerCause } from '../../objects/removal.ts';
import { replicationRules } from '../../objects/replication-rules.ts';
import { isSiteResponse } from './copy-failure.ts';
import { ownerHeadersOf, digestsOf, headersOf, replicaHeadersOf, versionHeadersOf } from './copy-headers.ts';
import { cameFrom, IS_SOURCE, NO_BUCKET, NOT_VERSIONED } from './destination.ts';
import {
  hasCopy,
  isNullVersionThere,
  isOvertaken,
  isReplaced,
  keepsLongerRetention,
  wouldHideNullVersion,
  WORTH_ASKING_BYTES,
} from './find-copy.ts';
import { lossOfCopy } from './find-loss.ts';
import { travelsInParts } from './part-plan.ts';
import type { SiteAnswer, SiteDone, SiteRefusal } from './remote-site.ts';
import {
  hasExpired,
  ignoredLocks,
  locksInForce,
  outdatedProperties,
  propertiesToSend,
  unsentProperties,
  type OutdatedProperties,
} from './outdated-properties.ts';
import { sendChanges, type SentChanges } from './send-changes.ts';
import { sendParts } from './send-parts.ts';
import {
  copyAt,
  isDelivered,
  isRecordedAsComplete,
  needsVerification,
  UNKNOWN_ORIGIN,
  wasAttempted,
  type AddressedVersion,
  type CopyParts,
  type VersionToCopy,
} from './version-to-copy.ts';

const REASON_LENGTH_MAX = 64;
const SKIPPED = { kind: 'skipped' } as const;
const NEEDS_UPGRADE: SiteRefusal = { kind: 'refused', status: 409, reason: 'DestinationNeedsUpgrade' };
const LONGER_RETENTION: SiteRefusal = { kind: 'refused', status: 409, reason: 'DestinationRetainsLonger' };
const PARTLY_LOST: SiteRefusal = { kind: 'refused', status: 409, reason: 'LockedCopyPartlyLost' };
const NEEDS_REFILL: SiteRefusal = { kind: 'refused', status: 409, reason: 'OriginNeedsRefill' };
const POSSIBLY_DISCARDED: SiteRefusal = { kind: 'refused', status: 409, reason: 'CopyDiscardedOrDeleted' };
/** The empty name keeps nodes of earlier releases from sending the version when they verify copies. */
const SUPERSEDED: CopyRecord = { state: 'SKIPPED', reason: 'Superseded', version: '' };
const POSSIBLE_EXPIRY: CopyRecord = { state: 'SKIPPED', reason: 'PossibleExpiry' };

/** `skipped`: nothing had to be sent, or nothing may be. `postponed`: the version is pending. */
export type CopyEnding =
  | { readonly kind: 'copied'; readonly bytes: number }
  | { readonly kind: 'failed'; readonly reason: string }
  | { readonly kind: 'skipped' }
  | { readonly kind: 'postponed' };

/** What a record keeps about a copy in every state. */
type CopyName = Pick<CopyRecord, 'version' | 'etag' | 'unsupported'>;

interface SentProperties {
  readonly name: CopyName;
  readonly refusal?: SiteRefusal;
}

/** Throws if the site cannot be reached. The version then keeps its state. */
export async function copyVersion(
  parts: CopyParts,
  given: VersionToCopy,
  signal: AbortSignal,
): Promise<CopyEnding> {
  const version = await addressed(parts, given);
  if (version === undefined) return SKIPPED;
  // The version was read from the view, so its hold exists. The bucket's settings may be older than that.
  await parts.delays?.wait({ bucket: version.bucket.name, keys: [version.key] });
  // The bucket has every version of its own, so asking it for the copy would confirm one.
  if (version.destination.refusal === IS_SOURCE && version.pendingWork !== undefined)
    return fail(parts, version, IS_SOURCE);
  const ending = await endWithoutTransfer(parts, version).catch((error: unknown) =>
    failAfterLastTry(parts, version, error),
  );
  return ending ?? createCopy(parts, version, signal);
}

/** Resolves with undefined if the bytes are to be sent. */
async function endWithoutTransfer(
  parts: CopyParts,
  version: AddressedVersion,
): Promise<CopyEnding | undefined> {
  const { record, destination, pendingWork } = version;
  const isUnsent = pendingWork === undefined && !wasAttempted(version);
  if (isUnsent && cameFrom(record, destination) !== 'yes') return SKIPPED;
  const loss = await lossOfCopy(version);
  if (typeof loss === 'object') return fail(parts, version, loss);
  if (loss === 'discarded' || loss === 'possibly-discarded') return withholdDiscarded(parts, version, loss);
  if (loss !== undefined && loss !== 'none') return withholdRepair(parts, version, loss);
  if (isUnsent) return SKIPPED;
  return loss === undefined ? compareWithCopy(parts, version) : endWithoutLoss(parts, version);
}

/** The copy is readable or was removed on purpose, so a check of losses does only the pending work. */
async function endWithoutLoss(parts: CopyParts, version: AddressedVersion): Promise<CopyEnding | undefined> {
  if (version.isLossCheck !== true) return compareWithCopy(parts, version);
  return version.pendingWork === undefined
    ? SKIPPED
    : compareWithCopy(parts, { ...version, isVerified: false });
}

/** Where sending might undo a deletion, the version fails. That keeps it here until an operator decides. */
function withholdDiscarded(
  parts: CopyParts,
  version: AddressedVersion,
  loss: 'discarded' | 'possibly-discarded',
): Promise<CopyEnding | undefined> {
  if (needsRefill(version)) return fail(parts, version, NEEDS_REFILL);
  const isUnasked = version.isLossCheck === true && version.pendingWork === undefined;
  return loss === 'possibly-discarded' && isUnasked
    ? fail(parts, version, POSSIBLY_DISCARDED)
    : compareWithCopy(parts, version);
}

function needsRefill({ record, destination, isRefill }: AddressedVersion): boolean {
  return record.replication === 'REPLICA' && isRefill !== true && cameFrom(record, destination) !== 'no';
}

/** The destination lists the version, but cannot read it. Resolves with undefined if it takes the bytes. */
async function withholdRepair(
  parts: CopyParts,
  version: AddressedVersion,
  loss: 'lost' | 'locked' | 'unavailable',
): Promise<CopyEnding | undefined> {
  const { copy, destination, remote } = version;
  // The change would travel with the bytes.
  if (needsRefill(version) && keepsChange(version, true)) return fail(parts, version, NEEDS_REFILL);
  if (loss === 'locked') return fail(parts, version, PARTLY_LOST);
  if (loss === 'lost') return destination.refusal && fail(parts, version, destination.refusal);
  if (copy?.state !== 'PENDING' || needsVerification(version))
    await recordCopy(parts, version, pending(version));
  parts.onTransfer?.();
  throw new PredastoreError(
    'shards-unavailable',
    `its copy waits for a node, a disk or a KMS key of ${remote.siteName}`,
  );
}

async function compareWithCopy(parts: CopyParts, version: AddressedVersion): Promise<CopyEnding | undefined> {
  const isOrigin = await isOriginOf(version);
  const isThere = isOrigin === 'yes' || (await hasCopy(parts, version));
  if (isThere === true) return updateCopy(parts, version, isOrigin !== 'no');
  if (isThere !== false) return fail(parts, version, isThere);
  // Only a disabled ACL was to be sent, which must not undo a deletion at the destination.
  if (isDelivered(version) && version.isVerified !== true)
    return skip(parts, version, completed(version, nameOf(version.copy)));
  return withhold(parts, version, isOrigin === 'unknown');
}

/** An error that lasts for one version, while its bucket answers, must not keep a verification unfinished. */
async function failAfterLastTry(
  parts: CopyParts,
  version: AddressedVersion,
  error: unknown,
): Promise<CopyEnding> {
  const isLastTry = version.isLastTry === true || version.copy?.state === 'FAILED';
  if (!isLastTry || !needsVerification(version) || !isSiteResponse(error)) throw error;
  await parts.destinations.describe(version, 'new');
  return fail(parts, version, { kind: 'refused', status: error.status, reason: error.s3Code });
}

/**
 * `unknown`: a replica that the destination lacks is not sent, but listed. So is one whose original is gone
 * from a recovered site, because a client may have deleted it there.
 */
async function isOriginOf(version: AddressedVersion): Promise<ReturnType<typeof cameFrom>> {
  const { record, destination, arns, isRefill, isRecovered } = version;
  if (record.replication !== 'REPLICA' || isRefill === true) return 'no';
  const isOrigin = cameFrom(record, destination);
  const isInDoubt = isRecovered === true || copyAt(record, arns)?.reason === UNKNOWN_ORIGIN.reason;
  return isOrigin === 'yes' && isInDoubt && (await isNullVersionThere(version)) !== true
    ? 'unknown'
    : isOrigin;
}

/** Records why a version that the destination lacks is not sent. Resolves with undefined if it may be. */
async function withhold(
  parts: CopyParts,
  version: AddressedVersion,
  mayBeOrigin: boolean,
): Promise<CopyEnding | undefined> {
  const { bucket, key, record, destination } = version;
  if (markerCause(bucket, key, record) !== 'client') return skip(parts, version, POSSIBLE_EXPIRY);
  if (destination.refusal !== undefined) return fail(parts, version, destination.refusal);
  // If the bucket has just been created, its verification must still be able to send the versions in order.
  if (destination.store === 'other' && version.wasBucketMissing === true)
    return fail(parts, version, NO_BUCKET);
  if (mayBeOrigin) return skip(parts, version, UNKNOWN_ORIGIN);
  const overtaken = await isOvertaken(parts, version);
  if (overtaken !== false)
    return overtaken === true ? skip(parts, version, SUPERSEDED) : fail(parts, version, overtaken);
  return (await wouldHideNullVersion(version)) ? fail(parts, version, NEEDS_UPGRADE) : undefined;
}

/** Resolves with undefined if the version no longer exists. */
async function addressed(parts: CopyParts, version: VersionToCopy): Promise<AddressedVersion | undefined> {
  const { rule, to } = version;
  const { Bucket: arn } = rule.Destination;
  const remote = parts.site.bucket(to, ownerHeadersOf(rule));
  const isReplica = version.record.replication === 'REPLICA';
  const destination = await parts.destinations.describe(version, isReplica ? 'recent' : 'cached');
  const record = version.record.versionId === undefined ? await assignId(parts, version) : version.record;
  if (record?.versionId === undefined) return undefined;
  // An operator who adds a second site has to add the site's name to the ARNs of existing rules.
  const aliases = parts.isDefault
    ? [`arn:aws:s3:::${to}`, `arn:aws:s3:${parts.site.config.name}::${to}`]
    : [];
  const arns = [arn, ...aliases];
  const stored = copyAt(record, arns);
  const copy = stored?.state === 'SKIPPED' && stored.reason !== REPLICA_CHANGE.reason ? undefined : stored;
  const isRefill = isReplica && (version.isRefill === true || copy?.refill !== undefined);
  return {
    ...version,
    record: { ...record, versionId: record.versionId },
    remote,
    destination,
    arns,
    copy,
    isRefill,
  };
}

/** Gives an object from before versioning its internal id. */
async function assignId(
  parts: CopyParts,
  version: VersionToCopy,
): Promise<VersionToCopy['record'] | undefined> {
  const outcome = await revise(parts, version, {
    versionId: NULL_VERSION,
    assignsId: true,
    change: (same) => same,
  });
  const isSame = outcome.kind === 'revised' && outcome.record.modified === version.record.modified;
  return isSame ? outcome.record : undefined;
}

async function createCopy(
  parts: CopyParts,
  version: AddressedVersion,
  signal: AbortSignal,
): Promise<CopyEnding> {
  const { record, destination } = version;
  // If the reply is lost, the next attempt finds the bytes, and must know that the ACL is still missing.
  if (needsVerification(version) || version.pendingWork === 'changes')
    await recordCopy(parts, version, pending(version));
  if (version.isPostponed === true) return { kind: 'postponed' };
  parts.onTransfer?.();
  const answer = await withoutRefusedRetention(
    parts,
    version,
    (sent) => sendVersion(parts, sent, signal),
    (same) => same,
  );
  if (answer === undefined) return gone(version);
  if (answer.kind === 'refused') return fail(parts, version, answer);
  const name = isNullOriginal(answer, version) ? {} : nameIn(answer, record);
  if (destination.store !== 'other' && name.version === '') return fail(parts, version, NOT_VERSIONED);
  // The copy may be from an earlier attempt whose reply was lost, and so lack the changes since then.
  const changes = [...new Set([...unsentProperties(record), ...ignoredLocks(parts, version, name.version)])];
  // If a request below throws, the next attempt must find the copy and know that it is incomplete.
  if (changes.length > 0) await recordCopy(parts, version, { ...name, state: 'PENDING' });
  const sent = await sendProperties(parts, version, name, { names: changes, isVerification: false });
  if (sent.refusal !== undefined) return fail(parts, version, sent.refusal, name);
  await recordCopy(parts, version, completed(version, sent.name));
  return { kind: 'copied', bytes: record.size };
}

function pending({ record, copy, isRecovered }: AddressedVersion): CopyRecord {
  const asksOrigin = record.replication === 'REPLICA' && isRecovered === true;
  return { ...nameOf(copy), state: 'PENDING', ...(asksOrigin && { reason: UNKNOWN_ORIGIN.reason }) };
}

/** A verification has judged the older versions of the key by this one, so it must look at them again. */
function gone({ pendingWork }: AddressedVersion): CopyEnding {
  if (pendingWork !== undefined) return SKIPPED;
  throw new PredastoreError('metadata-unavailable', 'the version was deleted while it was verified');
}

/** Whether a client's change of this replica must not reach the destination. */
function keepsChange({ record, rule, isRefill }: AddressedVersion, mayBeOrigin: boolean): boolean {
  const isChanged = hasUnsentChange(record, rule) || (mayBeOrigin && mayHaveUnsentChange(record, rule));
  return isChanged && !takesReplicas(rule) && isRefill !== true;
}

/** The destination has the bytes, or had them and is not to get them again. */
async function updateCopy(
  parts: CopyParts,
  version: AddressedVersion,
  mayBeOrigin: boolean,
): Promise<CopyEnding> {
  const { record, pendingWork, copy, isRefill } = version;
  if (keepsChange(version, mayBeOrigin)) return skip(parts, version, { ...nameOf(copy), ...REPLICA_CHANGE });
  const outdated = outdatedProperties(parts, version, mayBeOrigin);
  const { name, refusal } = await sendUnlessReplaced(parts, version, outdated);
  const isDeletedThere = record.replication === 'REPLICA' && isRefill !== true && refusal?.status === 404;
  if (refusal !== undefined && !isDeletedThere) return fail(parts, version, refusal);
  if (!isRecordedAsComplete(version)) await recordCopy(parts, version, completed(version, name));
  return pendingWork === 'changes' ? { kind: 'copied', bytes: 0 } : SKIPPED;
}

async function sendUnlessReplaced(
  parts: CopyParts,
  version: AddressedVersion,
  outdated: OutdatedProperties,
): Promise<SentProperties> {
  const name = nameOf(version.copy);
  const replaced = outdated.names.length === 0 || (await isReplaced(version));
  if (replaced !== false) return replaced === true ? { name } : { name, refusal: replaced };
  const sent = await sendProperties(parts, version, name, outdated);
  if (sent.refusal !== undefined || !outdated.names.includes('retention')) return sent;
  return (await keepsLongerRetention(parts, version)) ? { name, refusal: LONGER_RETENTION } : sent;
}

function completed({ bucket, record }: AddressedVersion, name: CopyName): CopyRecord {
  return { ...name, state: 'COMPLETED', ...(hasDisabledAcl(bucket, record) && { reason: ACL_DISABLED }) };
}

/** The result names the copy as it is afterwards. */
async function sendProperties(
  parts: CopyParts,
  version: AddressedVersion,
  name: CopyName,
  outdated: OutdatedProperties,
): Promise<SentProperties> {
  const { refusal, unsupported } = await sendToCopy(parts, version, name, outdated);
  if (refusal !== undefined) return { name, refusal };
  const { unsupported: before, ...rest } = name;
  const unchanged = (before?.split(',') ?? []).filter((one) => !outdated.names.some((sent) => sent === one));
  const lacking = [...unchanged, ...unsupported].sort().join();
  return { name: lacking === '' ? rest : { ...rest, unsupported: lacking } };
}

async function sendToCopy(
  parts: CopyParts,
  version: AddressedVersion,
  name: CopyName,
  { names: properties, isVerification }: OutdatedProperties,
): Promise<SentChanges> {
  const { remote: to, bucket, key, rule } = version;
  const keepsAcl = rule.Destination.AccessControlTranslation === undefined;
  const names = properties.filter((property) => property !== 'acl' || keepsAcl);
  const versionId = name.version === '' ? undefined : (name.version ?? version.record.versionId);
  const required = locksInForce(parts, version.record);
  const target = { to, key, versionId, bucketOwner: bucket.account, mayShorten: !isVerification, required };
  const send = (accepted: AddressedVersion): Promise<SentChanges> => {
    // An empty retention would remove the one that the destination has.
    const isLeftOut = accepted.record.retention !== version.record.retention;
    const sent = names.filter((property) => property !== 'retention' || !isLeftOut);
    return sendChanges({ ...target, record: propertiesToSend(accepted, isVerification) }, sent);
  };
  const sent = await withoutRefusedRetention(parts, version, send, ({ refusal }) => refusal);
  // Not every operation finds a null version by its internal id.
  const isNull =
    sent.refusal?.status === 404 && versionId !== NULL_VERSION && (await isNullVersionThere(version));
  if (isNull !== true) return isNull === false ? sent : { ...sent, refusal: isNull };
  return sendToCopy(parts, version, { version: NULL_VERSION }, { names, isVerification });
}

/**
 * S3 refuses a retention date in the past. Predastore accepts one for a replica; other stores get the version
 * without it.
 */
async function withoutRefusedRetention<Result>(
  parts: CopyParts,
  version: AddressedVersion,
  send: (version: AddressedVersion) => Promise<Result>,
  answerIn: (result: Result) => SiteAnswer | undefined,
): Promise<Result> {
  const { retention: _expired, ...record } = version.record;
  if (version.destination.store === 'predastore' || !hasExpired(parts, version.record)) {
    const result = await send(version);
    const answer = answerIn(result);
    if (answer?.kind !== 'refused' || answer.status !== 400 || !hasExpired(parts, version.record))
      return result;
  }
  return send({ ...version, record });
}

/** The origin of a null version names no id when it takes the bytes again. */
function isNullOriginal({ headers }: SiteDone, { record, destination }: AddressedVersion): boolean {
  const { 'x-amz-version-id': given = NULL_VERSION } = headers;
  return given === NULL_VERSION && cameFrom(record, destination) === 'yes';
}

/** The id and ETag of the copy, if they differ from ours. A store without versions gives no id. */
function nameIn({ headers, text }: SiteDone, { versionId, etag }: VersionToCopy['record']): CopyName {
  const given = headers['x-amz-version-id'];
  const version = typeof given === 'string' && given !== NULL_VERSION ? given : '';
  if (version === versionId) return {};
  // CompleteMultipartUpload returns the ETag in its body.
  const tag = (headers.etag ?? /<ETag>([^<]*)</.exec(text)?.[1] ?? '').replace(/"|&quot;|&#34;/g, '');
  return tag === '' || tag === etag ? { version } : { version, etag: tag };
}

function nameOf(copy: CopyRecord | undefined): CopyName {
  const { version, etag, unsupported } = copy ?? {};
  return {
    ...(version !== undefined && { version }),
    ...(etag !== undefined && { etag }),
    ...(unsupported !== undefined && { unsupported }),
  };
}

async function fail(
  parts: CopyParts,
  version: AddressedVersion,
  { reason }: SiteRefusal,
  name = nameOf(version.copy),
): Promise<CopyEnding> {
  await recordCopy(parts, version, { ...name, state: 'FAILED', reason: reason.slice(0, REASON_LENGTH_MAX) });
  return { kind: 'failed', reason };
}

async function skip(parts: CopyParts, version: AddressedVersion, copy: CopyRecord): Promise<CopyEnding> {
  const stored = version.record.copies?.[version.rule.Destination.Bucket];
  if (stored?.state !== copy.state || stored.reason !== copy.reason) await recordCopy(parts, version, copy);
  return SKIPPED;
}

async function recordCopy(parts: CopyParts, version: AddressedVersion, result: CopyRecord): Promise<void> {
  const { bucket, key, record, rule, isRefill } = version;
  const isUnfinished = result.state === 'FAILED' || result.state === 'PENDING';
  const copy: CopyRecord = isRefill === true && isUnfinished ? { ...result, refill: 'true' } : result;
  const rules = replicationRules(bucket, key, record);
  const sent = JSON.stringify(record.revised);
  await revise(parts, version, {
    versionId: record.versionId,
    change: (properties) => {
      // An operator has asked for a refill since this attempt began.
      const isRefilled = properties.copies?.[rule.Destination.Bucket]?.refill !== undefined;
      if (isRefilled && version.copy?.refill === undefined && version.isRefill !== true) return properties;
      const isOutdated = copy.state === 'COMPLETED' && JSON.stringify(properties.revised) !== sent;
      const outdated = mayHaveUnsentChange(properties, rule)
        ? REPLICA_CHANGE
        : ({ state: 'CHANGED' } as const);
      return withCopy(properties, rule, isOutdated ? { ...copy, ...outdated } : copy, rules);
    },
  });
}

async function revise(
  { objects, newRequestId }: CopyParts,
  { bucket, key }: VersionToCopy,
  revision: Pick<ReviseRequest, 'versionId' | 'assignsId' | 'change'>,
): Promise<ReviseOutcome> {
  const outcome = await objects.revise({
    bucket,
    key,
    ...revision,
    markersToo: true,
    requestId: newRequestId(),
  });
  if (outcome.kind !== 'conflict') return outcome;
  throw new PredastoreError('metadata-unavailable', 'other requests keep changing the version');
}

const CUSTOMER_KEY_NEEDED: SiteRefusal = { kind: 'refused', status: 400, reason: 'CustomerKeyNeeded' };

/** Resolves with undefined if the version no longer exists here. */
async function sendVersion(
  parts: CopyParts,
  version: AddressedVersion,
  signal: AbortSignal,
): Promise<SiteAnswer | undefined> {
  const { bucket, record, key, remote, rule } = version;
  if (record.deleteMarker === true)
    return remote.send({ method: 'DELETE', key, headers: versionHeadersOf(record, bucket) });
  if (record.customerKey !== undefined && record.kms === undefined) return CUSTOMER_KEY_NEEDED;
  const headers = headersOf(record, rule);
  const replica = replicaHeadersOf(record, bucket);
  // A later write can replace the version named `null`. The condition keeps its bytes from being sent under
  // this id.
  const source = { bucket, key, versionId: versionName(record), conditions: { ifMatch: `"${record.etag}"` } };
  if (travelsInParts(record)) {
    const found = await parts.objects.head({ ...source, recordOnly: true });
    if (found.kind !== 'found') return undefined;
    const transfer = { bucketId: bucket.id, key, version: record.versionId, to: rule.Destination.Bucket };
    return sendParts(parts, { to: remote, source, record: found.record, transfer, headers, replica }, signal);
  }
  const put = async (): Promise<SiteAnswer | undefined> => {
    // The replication rule authorizes the decryption.
    const found = await parts.objects.get({
      ...source,
      isBackground: true,
      permitKms: () => Promise.resolve(),
    });
    if (found.kind !== 'found') return undefined;
    const body = parts.bandwidth.throttle(found.body);
    return remote.send({
      method: 'PUT',
      key,
      headers: { ...headers, ...digestsOf(record), ...replica },
      body,
    });
  };
  return record.size < WORTH_ASKING_BYTES ? put() : parts.gate.pass(put);
}
