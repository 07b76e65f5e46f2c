// The models of the operations that change objects and versions: each draws a request, and says what it does
// to the keys (key-model.ts) and what each refusal proves.

import type { OperationName, ReplyOf } from '../../../../src/contracts/operations.ts';
import { S3Error, type S3ErrorCode } from '../../../../src/contracts/s3-errors.ts';
import type { Bucket } from './bucket.ts';
import { isInconclusive, type Answer } from './caller.ts';
import type { Attempt } from './key-group.ts';
import { ABSENT, NO_MARKER, NULL_ID, type Change, type Properties, type Retention } from './key-model.ts';
import { ABSENCES, drawVersion, noteEtag, see, seeAbsence, type Target } from './reads.ts';
import type { Place, Request, World } from './world.ts';

/** It is later than the end of every default retention and of every run. */
const RETAIN_UNTIL = '2090-01-01T00:00:00.000Z';

interface Plan<Name extends OperationName> {
  readonly name: Name;
  readonly request: Omit<Request<Name>, 'Bucket' | 'Key'>;
  readonly body?: Buffer;
  readonly change: Change;
  /** The refusals that prove that the model does not allow the change. */
  readonly disallowed?: readonly string[];
  /** The other refusals that can occur. */
  readonly expects?: readonly string[];
  /** For a write: the id of the new version. */
  readonly idOf?: (reply: ReplyOf<Name>) => string;
}

/** Sends the request of a change, and adds its outcome to the history. */
export async function perform<Name extends OperationName>(
  world: World,
  { bucket, group, key }: Place,
  plan: Plan<Name>,
): Promise<Answer<ReplyOf<Name>>> {
  const { name, change, disallowed = [], expects = [], body, idOf } = plan;
  const attempt = group.attempt(change, world.fromNow(`${name} #${world.caller.calls + 1} without a reply`));
  const request = { Key: key, ...plan.request } as Omit<Request<Name>, 'Bucket'>;
  const answer = await world.askIn(bucket, name, request, {
    body,
    group,
    expects: [...disallowed, ...expects],
  });
  if (answer.reply !== undefined) attempt.happened(answer, idOf && { id: idOf(answer.reply) });
  else if (disallowed.includes(answer.refusal ?? '') && isProof(world, change, answer))
    attempt.refused(answer);
  else if (!answer.mayHaveApplied) attempt.withdraw();
  return answer;
}

/** An If-Match can fail for the expected content too, if copies of it have different ETags. */
function isProof({ contents }: World, change: Change, { refusal }: Answer): boolean {
  return (
    refusal !== 'PreconditionFailed' || !('over' in change) || contents.hasOneEtag(change.over ?? ABSENT)
  );
}

export function writtenId({ VersionId }: { readonly VersionId?: string }): string {
  return VersionId ?? NULL_ID;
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

export function drawStorage({ chance, classes, shares }: World) {
  return {
    StorageClass: chance.chance(0.6) ? chance.pick(['STANDARD', ...classes]) : undefined,
    ServerSideEncryption: chance.chance(shares.kms) ? 'aws:kms' : undefined,
  };
}

/** The properties of a new object, for the model and for the request. */
function drawProperties(world: World, bucket: Bucket) {
  const { chance } = world;
  const storage = drawStorage(world);
  const tags = chance.chance(0.3) ? `tag=${world.newName('value')}` : '';
  const hold = bucket.kind === 'locked' && chance.chance(0.2);
  const retention = bucket.kind === 'locked' && chance.chance(0.4) ? drawMode(world) : undefined;
  const members = {
    ...storage,
    Tagging: tags === '' ? undefined : tags,
    ObjectLockLegalHoldStatus: hold ? 'ON' : undefined,
    ObjectLockMode: retention,
    ObjectLockRetainUntilDate: retention && RETAIN_UNTIL,
  };
  return { properties: { tags, class: storage.StorageClass, hold, retention }, members };
}

function drawMode({ chance }: World): Exclude<Retention, ''> {
  return chance.chance(0.25) ? 'COMPLIANCE' : 'GOVERNANCE';
}

export async function putAt(world: World, place: Place): Promise<void> {
  const { contents, chance } = world;
  const body = chance.chance(0.03) ? contents.bytesOf(0) : contents.create(contents.drawLength());
  const { over, ...condition } = drawCondition(world, place);
  const { properties, members } = drawProperties(world, place.bucket);
  const how = body.length > 0 ? 'upload' : undefined;
  const answer = await perform(world, place, {
    name: 'PutObject',
    request: { ...members, ...condition },
    body,
    change: { kind: 'write', key: place.key, size: body.length, over, how, ...properties },
    disallowed: ['PreconditionFailed'],
    expects: condition.IfMatch === undefined ? [] : ['NoSuchKey'],
    idOf: writtenId,
  });
  seeAbsence(world, place, answer);
  if (answer.reply === undefined) return;
  noteEtag(world, body.length, answer.reply.ETag, answer);
  if (place.key.startsWith('kept-') && place.bucket.hadNoRoom(body.length, answer))
    world.report(answer, `${place.key} was stored beyond the quota of ${place.bucket.name}`);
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

/** Appends several times, and mostly as many bytes, because only eight blobs of similar size are merged. */
export async function appendToObject(world: World, bucket: Bucket): Promise<void> {
  const { chance, contents } = world;
  const place = chance.chance(0.8)
    ? world.placeIn(bucket, bucket.activeGroup('log'))
    : world.hotPlace(bucket);
  const { group, key } = place;
  for (let left = chance.integer(1, 5); left > 0 && !group.isRetired; left -= 1) {
    const over = Math.max(0, group.lastSizes.get(key) ?? 0);
    if (!contents.has(over)) return;
    const whole = contents.create(
      chance.chance(0.95) ? chance.integer(900, 1_000) : contents.drawLength(),
      over,
    );
    const answer = await perform(world, place, {
      name: 'PutObject',
      request: { WriteOffsetBytes: over, ...(over === 0 && drawStorage(world)) },
      body: whole.subarray(over),
      change: { kind: 'write', how: 'append', key, size: whole.length, over, tags: '' },
      // At offset 0, the request may meet an empty object with another class or encryption.
      disallowed: over === 0 ? [] : ['InvalidWriteOffset'],
      expects:
        over === 0
          ? ['InvalidWriteOffset', 'InvalidRequest', 'EncryptionTypeMismatch']
          : ['NoSuchKey', ...versioningRefusals(bucket)],
      idOf: writtenId,
    });
    seeAbsence(world, place, answer);
    if (answer.reply === undefined) return learnSize(world, place);
    noteEtag(world, whole.length, answer.reply.ETag, answer);
  }
}

async function learnSize(world: World, place: Place): Promise<void> {
  const answer = await world.askIn(
    place.bucket,
    'HeadObject',
    { Key: place.key },
    { expects: ['NoSuchKey'] },
  );
  seeAbsence(world, place, answer);
  if (answer.reply !== undefined)
    see(world, place, [{ key: place.key, size: answer.reply.ContentLength }], answer);
}

/** An object to copy. The request names its ETag, so its content is known even if the reply is lost. */
export function drawCopySource(world: World, { account }: Bucket, preferred?: Place) {
  const bucket = world.pickBucket((other) => other.account === account && other.kind !== 'temporary');
  const place = preferred ?? (bucket && world.anyPlace(bucket));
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

/** A copy reads its source and writes its destination at two moments, so it is two events. */
export async function copyObject(world: World, bucket: Bucket): Promise<void> {
  const isOntoItself = world.chance.chance(0.3);
  const place = isOntoItself ? world.hotPlace(bucket) : world.targetPlace(bucket);
  const source = drawCopySource(world, bucket, isOntoItself ? place : undefined);
  if (source === undefined) return putAt(world, place);
  const { target, size } = source;
  const { over, ...condition } = drawCondition(world, place);
  const { properties, members } = drawProperties(world, bucket);
  const directives = { MetadataDirective: 'REPLACE', TaggingDirective: 'REPLACE' } as const;
  world.contents.noteCopy(size);
  const answer = await perform(world, place, {
    name: 'CopyObject',
    request: { ...source.members, ...members, ...condition, ...directives },
    change: { kind: 'write', key: place.key, size, over, ...properties },
    expects: COPY_REFUSALS,
    idOf: writtenId,
  });
  if (condition.IfMatch === undefined) seeAbsence(world, target, answer);
  if (answer.reply === undefined) return;
  see(world, target, [{ key: target.key, at: target.at, size }], answer);
  noteEtag(world, size, answer.reply.CopyObjectResult.ETag, answer);
}

export async function renameObject(world: World, bucket: Bucket): Promise<void> {
  const group = bucket.activeGroup('hot');
  const [from, key] = world.chance.shuffled(group.keys);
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

function drawBypass({ chance }: World, { kind }: Bucket): true | undefined {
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
    idOf: ({ DeleteMarker, VersionId }) => (DeleteMarker === true ? (VersionId ?? NULL_ID) : NO_MARKER),
  });
  seeAbsence(world, target, answer);
}

export function deleteObject(world: World, bucket: Bucket): Promise<void> {
  const place = world.hotPlace(bucket);
  return deleteAt(world, { ...place, at: drawVersion(world, place, 0.6) });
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

/** The model of an operation that changes properties of a version and keeps its bytes. */
function revision<Name extends OperationName>(
  name: Name,
  draw: (
    world: World,
    bucket: Bucket,
  ) => { set: Properties; members: object; bypass?: boolean; expects?: string[] },
) {
  return async (world: World, bucket: Bucket): Promise<void> => {
    const { set, members, bypass = false, expects = [] } = draw(world, bucket);
    // A revision that changes no modelled property may also go to the keys that are written once.
    const place = Object.keys(set).length === 0 ? world.anyPlace(bucket) : world.hotPlace(bucket);
    if (place.group.isRetired) return;
    const at = drawVersion(world, place, 0.5);
    const answer = await perform(world, place, {
      name,
      request: { ...members, VersionId: at } as unknown as Plan<Name>['request'],
      change: { kind: 'revise', key: place.key, at, set, bypass },
      disallowed: set.retention === undefined ? [] : ['AccessDenied'],
      expects: [...ABSENCES, ...expects],
    });
    seeAbsence(world, { ...place, at }, answer);
  };
}

export const putObjectTagging = revision('PutObjectTagging', (world) => {
  const Value = world.newName('value');
  return { set: { tags: `tag=${Value}` }, members: { Tagging: { TagSet: [{ Key: 'tag', Value }] } } };
});

export const deleteObjectTagging = revision('DeleteObjectTagging', () => ({
  set: { tags: '' },
  members: {},
}));

export const putObjectAcl = revision('PutObjectAcl', () => ({
  set: {},
  members: { ACL: 'bucket-owner-full-control' },
  expects: ['AccessControlListNotSupported'],
}));

export const putObjectLegalHold = revision('PutObjectLegalHold', ({ chance }) => {
  const hold = chance.chance(0.5);
  return { set: { hold }, members: { LegalHold: { Status: hold ? 'ON' : 'OFF' } } };
});

export const putObjectRetention = revision('PutObjectRetention', (world, bucket) => {
  const retention = world.chance.chance(0.3) ? '' : drawMode(world);
  const bypass = drawBypass(world, bucket);
  const document = retention === '' ? {} : { Mode: retention, RetainUntilDate: RETAIN_UNTIL };
  return {
    set: { retention },
    bypass: bypass === true,
    members: { Retention: document, BypassGovernanceRetention: bypass },
  };
});

export const updateObjectEncryption = revision(
  'UpdateObjectEncryption',
  ({ kmsKeys }, { account, kind }) => ({
    set: {},
    members: { ObjectEncryption: { SSEKMS: { KMSKeyArn: kmsKeys.get(account) } } },
    expects: kind === 'locked' ? ['AccessDenied', 'InvalidRequest'] : [],
  }),
);
