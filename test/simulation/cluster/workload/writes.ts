// The models of the operations that change objects and versions: each draws a request, and says what it does
// to the keys (key-model.ts) and what each refusal proves.

import type { OperationName, ReplyOf } from '../../../../src/contracts/operations.ts';
import { S3Error, type S3ErrorCode } from '../../../../src/contracts/s3-errors.ts';
import type { Bucket } from './bucket.ts';
import { isInconclusive, type Answer } from './caller.ts';
import { crc32Of, md5Of } from './contents.ts';
import { hasCustomerKey } from './customer-keys.ts';
import type { Attempt, Outcome } from './key-group.ts';
import { ABSENT, NO_MARKER, NULL_ID, type Change, type Properties } from './key-model.ts';
import {
  drawVersion,
  noteEtag,
  readBack,
  readHead,
  RETENTION_YEAR,
  see,
  seeAbsence,
  type Target,
} from './reads.ts';
import type { Place, Request, World } from './world.ts';

export interface Plan<Name extends OperationName> {
  readonly name: Name;
  readonly request: Omit<Request<Name>, 'Bucket' | 'Key'>;
  readonly body?: Buffer;
  readonly change: Change;
  /** The refusals that prove that the model does not allow the change. */
  readonly disallowed?: readonly string[];
  /** The other refusals that can occur. */
  readonly expects?: readonly string[];
  readonly outcomeOf?: (reply: ReplyOf<Name>) => Outcome;
}

/** Sends the request of a change, and adds its outcome to the history. */
export async function perform<Name extends OperationName>(
  world: World,
  { bucket, group, key }: Place,
  plan: Plan<Name>,
): Promise<Answer<ReplyOf<Name>>> {
  const { name, change, disallowed = [], expects = [], body, outcomeOf } = plan;
  const attempt = group.attempt(change, world.fromNow(`${name} #${world.caller.calls + 1} without a reply`));
  const request = { Key: key, ...plan.request } as Omit<Request<Name>, 'Bucket'>;
  const answer = await world.askIn(bucket, name, request, {
    body,
    group,
    expects: [...disallowed, ...expects],
  });
  if (answer.reply !== undefined) attempt.happened(answer, outcomeOf?.(answer.reply));
  else if (disallowed.includes(answer.refusal ?? '') && isProof(world, change, answer))
    attempt.refused(answer);
  else if (!answer.mayHaveApplied) attempt.withdraw();
  await readBack(world, { bucket, group, key, at: 'at' in change ? change.at : undefined }, answer);
  return answer;
}

/** An If-Match can fail for the expected content too, if copies of it have different ETags. */
function isProof({ contents }: World, change: Change, { refusal }: Answer): boolean {
  return (
    refusal !== 'PreconditionFailed' || !('over' in change) || contents.hasOneEtag(change.over ?? ABSENT)
  );
}

export function written({
  VersionId = NULL_ID,
  ETag,
}: {
  readonly VersionId?: string;
  readonly ETag: string;
}): Outcome {
  return { id: VersionId, etag: ETag };
}

/** Sometimes a condition that holds unless another client has changed the key. */
export function drawCondition(
  world: World,
  { group, key }: Place,
): { over?: number; IfMatch?: string; IfNoneMatch?: string } {
  if (!world.chance.chance(world.shares.conditional)) return {};
  const over = group.lastSizes.get(key) ?? ABSENT;
  const IfMatch = world.contents.etagOf(over);
  return IfMatch === undefined ? { over: ABSENT, IfNoneMatch: '*' } : { over, IfMatch };
}

function drawStorage({ chance, classes, shares }: World, key: string) {
  const StorageClass = chance.chance(0.7) ? chance.pick(['STANDARD', ...classes]) : undefined;
  const isKms = !hasCustomerKey(key) && chance.chance(shares.kms);
  return {
    properties: { class: StorageClass ?? 'STANDARD', isKms },
    members: { StorageClass, ServerSideEncryption: isKms ? 'aws:kms' : undefined },
  };
}

/** The properties of a new object, for the model and for the request. */
export function drawProperties(world: World, { bucket, key }: Place) {
  const { chance } = world;
  const storage = drawStorage(world, key);
  const label = world.newName('text/label');
  const tags = chance.chance(0.4) ? `tag=${world.newName('value')}` : '';
  const hold = bucket.kind === 'locked' && chance.chance(0.2);
  const lock = bucket.kind === 'locked' && chance.chance(0.4) ? drawRetention(world) : undefined;
  const members = {
    ...storage.members,
    ContentType: label,
    Metadata: { label },
    Tagging: tags === '' ? undefined : tags,
    ObjectLockLegalHoldStatus: hold ? 'ON' : undefined,
    ObjectLockMode: lock?.document.Mode,
    ObjectLockRetainUntilDate: lock?.document.RetainUntilDate,
  };
  return { properties: { ...storage.properties, ...lock?.set, tags, label, hold }, members };
}

export function drawRetention({ chance }: World) {
  const retention = chance.chance(0.4) ? 'COMPLIANCE' : 'GOVERNANCE';
  const until = RETENTION_YEAR + chance.integer(0, 2);
  return {
    set: { retention, until },
    document: { Mode: retention, RetainUntilDate: `${until}-01-01T00:00:00.000Z` },
  } as const;
}

/** Nothing may be stored, so the history gets no write. */
export async function putWithWrongDigest(world: World, bucket: Bucket): Promise<void> {
  const body = world.contents.create(world.contents.drawLength());
  const other = body.subarray(1);
  const digest = world.chance.pick([
    { ContentMD5: md5Of(other, 'base64') },
    { ChecksumCRC32: await crc32Of(other) },
  ]);
  const request = { Key: world.hotPlace(bucket).key, ...digest };
  const answer = await world.askIn(bucket, 'PutObject', request, { body, expects: ['BadDigest'] });
  if (answer.reply !== undefined) world.report(answer, 'a body with a wrong digest was accepted');
}

export async function putAt(world: World, place: Place): Promise<void> {
  const { contents, chance } = world;
  const body = chance.chance(0.03) ? contents.bytesOf(0) : contents.create(contents.drawLength());
  const { over, ...condition } = drawCondition(world, place);
  const { properties, members } = drawProperties(world, place);
  const how = body.length > 0 ? 'upload' : undefined;
  const answer = await perform(world, place, {
    name: 'PutObject',
    request: {
      ...members,
      ...condition,
      ChecksumCRC32: chance.chance(0.4) ? await crc32Of(body) : undefined,
    },
    body,
    change: { kind: 'write', key: place.key, size: body.length, over, how, ...properties },
    disallowed: ['PreconditionFailed'],
    expects: condition.IfMatch === undefined ? [] : ['NoSuchKey'],
    outcomeOf: written,
  });
  seeAbsence(world, place, answer);
  if (answer.reply === undefined) return;
  noteEtag(world, body.length, answer.reply.ETag, answer);
  judgeEtag(world, { ...place, properties }, body, answer);
  if (place.key.startsWith('kept-') && place.bucket.hadNoRoom(body.length, answer))
    world.report(answer, `${place.key} was stored beyond the quota of ${place.bucket.name}`);
}

export function judgeEtag(
  world: World,
  { key, properties }: Place & { readonly properties: Properties },
  body: Buffer,
  answer: Answer<{ readonly ETag: string }>,
): void {
  if (!properties.isKms && !hasCustomerKey(key) && answer.reply?.ETag !== `"${md5Of(body)}"`)
    world.report(answer, 'the ETag is not the MD5 of the body');
}

export function putObject(world: World, bucket: Bucket): Promise<void> {
  return putAt(world, world.targetPlace(bucket));
}

/** Appends and renames need a bucket that was never versioned. */
export function mayBeUnversioned(bucket: Bucket, world: World): boolean {
  return bucket.versioning.during(world.fromNow()).includes('Unversioned');
}

function versioningRefusals({ kind }: Bucket): string[] {
  return kind === 'versioned' ? ['InvalidRequest'] : [];
}

/** Appends several times, and mostly as many bytes, because only blobs of similar size are merged. */
export async function appendToObject(world: World, bucket: Bucket): Promise<void> {
  const { chance } = world;
  const place = chance.chance(0.8)
    ? world.placeIn(bucket, world.changingGroup(bucket, 'log'))
    : world.hotPlace(bucket);
  for (let left = chance.integer(1, 4); left > 0 && !place.group.isRetired; left -= 1)
    if (!(await appendAt(world, place))) return void (await readHead(world, place));
}

/** Returns whether the append was acknowledged. */
async function appendAt(world: World, place: Place): Promise<boolean> {
  const { chance, contents } = world;
  const { bucket, group, key } = place;
  const over = Math.max(0, group.lastSizes.get(key) ?? 0);
  if (!contents.has(over)) return false;
  const whole = contents.create(
    chance.chance(0.95) ? chance.integer(2_900, 3_000) : contents.drawLength(),
    over,
  );
  const body = whole.subarray(over);
  const { properties, members } = drawStorage(world, key);
  const answer = await perform(world, place, {
    name: 'PutObject',
    request: {
      WriteOffsetBytes: over,
      ...(over === 0 && { ...members, ChecksumCRC32: await crc32Of(body) }),
    },
    body,
    change: { kind: 'write', how: 'append', key, size: whole.length, over, tags: '', ...properties },
    // At offset 0, the request may meet an empty object with another class or encryption.
    disallowed: over === 0 ? [] : ['InvalidWriteOffset'],
    expects:
      over === 0
        ? ['InvalidWriteOffset', 'InvalidRequest', 'EncryptionTypeMismatch']
        : ['NoSuchKey', ...versioningRefusals(bucket)],
    outcomeOf: written,
  });
  seeAbsence(world, place, answer);
  if (answer.reply !== undefined) noteEtag(world, whole.length, answer.reply.ETag, answer);
  return answer.reply !== undefined;
}

/** An object to copy. The request names its ETag, so its content is known even if the reply is lost. */
export function drawCopySource(world: World, { account }: Bucket, preferred?: Place) {
  const bucket = world.pickBucket((other) => other.account === account && other.kind !== 'temporary');
  const place = preferred ?? (bucket && world.storedPlace(bucket, world.chance.pick(['', 'hot-'])));
  if (place === undefined) return undefined;
  const { group, key } = place;
  const at = drawVersion(world, place, 0.3);
  const size = (at === undefined ? group.lastSizes.get(key) : group.versions.get(key)?.get(at)) ?? ABSENT;
  const CopySourceIfMatch = world.contents.etagOf(size);
  if (CopySourceIfMatch === undefined || group.isExcused) return undefined;
  const CopySource = `${place.bucket.name}/${key}${at === undefined ? '' : `?versionId=${at}`}`;
  return { target: { ...place, at }, size, members: { CopySource, CopySourceIfMatch } };
}

export const COPY_REFUSALS = ['PreconditionFailed', 'NoSuchKey', 'NoSuchVersion'];

/** For `Write.rewrites`. A copy from a named version restores it over whatever is current. */
export function rewrittenSizes(place: Place, { target, size }: { target: Target; size: number }): number[] {
  const isOwnKey = target.bucket === place.bucket && target.key === place.key;
  return isOwnKey && target.at === undefined ? [size] : [];
}

/** What a copy takes over from its source, as far as only one value is possible. */
function inherited({ group, key }: Place, size: number): Properties {
  const [first] = group.attempts.map(({ action }) => action);
  const isKnown = key.startsWith('kept-') && first?.kind === 'write' && first.size === size;
  return isKnown ? { tags: first.tags, label: first.label } : { tags: undefined, label: undefined };
}

export function copyObject(world: World, bucket: Bucket): Promise<void> {
  if (!world.chance.chance(world.shares.selfCopy)) return copyTo(world, world.targetPlace(bucket));
  const place = world.chance.chance(world.shares.spread)
    ? world.storedPlace(bucket, 'hot-')
    : world.hotPlace(bucket);
  return copyTo(world, place, place);
}

/**
 * A copy reads its source and writes its destination at two moments, so it is two events. A copy onto itself
 * must still find its source when it writes.
 */
async function copyTo(world: World, place: Place, from?: Place): Promise<void> {
  const source = drawCopySource(world, place.bucket, from);
  if (source === undefined) return putAt(world, place);
  const { target, size } = source;
  const { over, ...condition } = drawCondition(world, place);
  const { properties, members } = drawProperties(world, place);
  const inherits = target.key !== place.key && world.chance.chance(0.5);
  const directives = inherits
    ? { Tagging: undefined }
    : ({ MetadataDirective: 'REPLACE', TaggingDirective: 'REPLACE' } as const);
  const ChecksumAlgorithm = world.chance.chance(0.2) ? 'CRC32' : undefined;
  world.contents.noteCopy(size);
  const answer = await perform(world, place, {
    name: 'CopyObject',
    request: { ...source.members, ...members, ...condition, ...directives, ChecksumAlgorithm },
    change: {
      kind: 'write',
      key: place.key,
      size,
      over,
      rewrites: rewrittenSizes(place, source),
      ...properties,
      ...(inherits && inherited(target, size)),
    },
    expects: COPY_REFUSALS,
    outcomeOf: (reply) => written({ ...reply, ...reply.CopyObjectResult }),
  });
  if (condition.IfMatch === undefined) seeAbsence(world, target, answer);
  if (answer.reply === undefined) return;
  see(world, target, [{ key: target.key, at: target.at, size }], answer);
  noteEtag(world, size, answer.reply.CopyObjectResult.ETag, answer);
}

export async function renameObject(world: World, bucket: Bucket): Promise<void> {
  const group = bucket.activeGroup('hot');
  const keys = world.chance.shuffled(group.keys);
  const [from, key] = (group.lastSizes.get(keys[0]) ?? ABSENT) === ABSENT ? keys.toReversed() : keys;
  const place = { bucket, group, key };
  const { over, IfMatch, IfNoneMatch } = drawCondition(world, place);
  const answer = await perform(world, place, {
    name: 'RenameObject',
    request: {
      RenameSource: `${bucket.name}/${from}`,
      DestinationIfMatch: IfMatch,
      DestinationIfNoneMatch: IfNoneMatch,
      ClientToken: world.chance.chance(0.3) ? world.newName('token') : undefined,
    },
    change: { kind: 'rename', key, from, over },
    disallowed: ['PreconditionFailed'],
    expects: ['NoSuchKey', ...versioningRefusals(bucket)],
  });
  seeAbsence(world, { ...place, key: from }, answer);
}

function deletionOf({ key, at }: Target, bypass: boolean, over?: number): Change {
  return at === undefined ? { kind: 'write', key, size: ABSENT, over } : { kind: 'drop', key, at, bypass };
}

export function drawBypass({ chance }: World, { kind }: Bucket): true | undefined {
  return kind === 'locked' && chance.chance(0.4) ? true : undefined;
}

export async function deleteAt(world: World, target: Target): Promise<void> {
  const bypass = drawBypass(world, target.bucket);
  const { over, IfMatch } = target.at === undefined ? drawCondition(world, target) : {};
  const answer = await perform(world, target, {
    name: 'DeleteObject',
    request: { VersionId: target.at, IfMatch, BypassGovernanceRetention: bypass },
    change: deletionOf(target, bypass === true, IfMatch === undefined ? undefined : over),
    disallowed: ['PreconditionFailed', 'AccessDenied'],
    expects: IfMatch === undefined ? [] : ['NoSuchKey'],
    outcomeOf: ({ DeleteMarker, VersionId = NULL_ID }) => ({ id: DeleteMarker ? VersionId : NO_MARKER }),
  });
  seeAbsence(world, target, answer);
}

export function deleteObject(world: World, bucket: Bucket): Promise<void> {
  const place = world.hotPlace(bucket);
  return deleteAt(world, { ...place, at: drawVersion(world, place, 0.6) });
}

/** Deletes a version as soon as it is acknowledged, when the view may not have it yet. */
export async function putAndUndo(world: World, bucket: Bucket): Promise<void> {
  const place = world.placeIn(bucket, bucket.newGroup('hot'));
  for (let left = world.chance.integer(2, 3); left > 0; left -= 1) await putAt(world, place);
  const [newest, promoted] = [...place.group.versions.get(place.key)!.keys()].reverse();
  await world.race(
    () => deleteAt(world, { ...place, at: newest }),
    async () => {
      for (let reads = 0; reads < 3; reads += 1) await readHead(world, { ...place, at: promoted });
    },
  );
  await readHead(world, place);
}

/** A copy races with the replacement of its source, whose blobs it may share. */
export async function copyAndReplaceSource(world: World, bucket: Bucket): Promise<void> {
  const from = world.placeIn(bucket, bucket.newGroup('hot'));
  await putAt(world, from);
  await world.race(
    () => copyTo(world, world.targetPlace(bucket), from),
    () =>
      world.chance.chance(0.3)
        ? putAt(world, from)
        : deleteAt(world, { ...from, at: drawVersion(world, from, 1) }),
  );
}

/** Replaces, extends or deletes the current object. */
export async function changeContent(world: World, place: Place): Promise<void> {
  const appends = mayBeUnversioned(place.bucket, world) ? [appendAt] : [];
  await world.chance.pick([putAt, deleteAt, ...appends])(world, place);
}

/** A copy onto itself races with a change of the content. */
export async function rewriteAndChange(world: World, bucket: Bucket): Promise<void> {
  const place = world.placeIn(bucket, bucket.newGroup('hot'));
  await putAt(world, place);
  await world.race(
    () => copyTo(world, place, place),
    () => changeContent(world, place),
  );
  await readHead(world, place);
}

export async function deleteObjects(world: World, bucket: Bucket): Promise<void> {
  const group = bucket.activeGroup('hot');
  const bypass = drawBypass(world, bucket);
  const targets = group.keys.map((key) => ({
    bucket,
    group,
    key,
    at: drawVersion(world, { bucket, group, key }, 0.6),
  }));
  const span = world.fromNow(`DeleteObjects #${world.caller.calls + 1} without a reply`);
  const attempts = targets.map((target) => group.attempt(deletionOf(target, bypass === true), span));
  const Objects = targets.map(({ key, at }) => ({ Key: key, ...(at !== undefined && { VersionId: at }) }));
  const answer = await world.askIn(bucket, 'DeleteObjects', {
    Delete: { Objects },
    BypassGovernanceRetention: bypass,
  });
  for (const [index, target] of targets.entries()) {
    if (answer.reply !== undefined) settleDeletion(world, target, attempts[index], answer);
    else if (!answer.mayHaveApplied) attempts[index].withdraw();
  }
}

function settleDeletion(
  world: World,
  { bucket, key }: Place,
  attempt: Attempt,
  answer: Answer<ReplyOf<'DeleteObjects'>>,
): void {
  const { Deleted = [], Errors = [] } = answer.reply!;
  const deleted = Deleted.find(({ Key }) => Key === key);
  if (deleted !== undefined)
    return attempt.happened(answer, { id: deleted.DeleteMarkerVersionId ?? NO_MARKER });
  const code = Errors.find(({ Key }) => Key === key)?.Code;
  if (code === 'AccessDenied') return attempt.refused(answer);
  if (code === 'NoSuchBucket' || code === 'QuotaExceeded') {
    attempt.withdraw();
    world.judgeRefusal(bucket, { ...answer, refusal: code });
  } else if (code === undefined || !isInconclusive(new S3Error(code as S3ErrorCode))) {
    world.report(answer, `the deletion of ${key} has the outcome ${code}`);
  }
}
