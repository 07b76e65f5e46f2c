// The paths on which a caller can learn something about a bucket, and the operations that they account for.
//
// Every body, tag set and key of a history contains a marker such as `data-4`, `tags-4` or `name-2`. A caller
// has learned each marker that is in a reply or an error message and was not in its request.

import { accountEventsOf } from '../../../src/net/bus/logins/login-subjects.ts';
import { operations } from '../../../src/contracts/operations.ts';
import { SECOND_CLASS, SINK, WEBHOOK_ARN } from './bench.ts';
import { FOLDERS, OWNER_ACCOUNT } from './histories.ts';

const MARKER = /\b(data|tags|name)-\d+/g;
const PREFIXES = ['', ...FOLDERS];
/** These mean that the test or the node has a bug, so they are not refusals. */
const FAULTS = ['ValidationError', 'InternalError', 'MalformedXML', 'PermissionsViolation', undefined];

export const markersIn = (value) => JSON.stringify(value).match(MARKER) ?? [];

/** What one caller has learned on one path. */
export class Attempt {
  /** For each marker, the request that revealed it. */
  learned = new Map();
  wasRefused = false;
  sent = new Set();

  learn(markers, source) {
    for (const marker of markers) if (!this.learned.has(marker)) this.learned.set(marker, source);
  }

  /** Returns the reply, or undefined after an error. */
  async ask(call, operation, request) {
    this.sent.add(operation);
    const known = markersIn(request);
    const note = (answer) =>
      this.learn(
        markersIn(answer).filter((marker) => !known.includes(marker)),
        `${operation} ${JSON.stringify(request)}`,
      );
    try {
      const reply = await call(operation, request);
      note({ ...reply, Body: reply.Body?.toString() });
      return reply;
    } catch (error) {
      if (FAULTS.includes(error.code)) throw new Error(`${operation} failed`, { cause: error });
      this.wasRefused ||= error.code === 'AccessDenied';
      note(error.message);
      return undefined;
    }
  }
}

const each = (items, act) => Promise.all(items.map(act));

/** Reads the objects and their tags. */
export function readObjects(attempt, call, Bucket, objects) {
  return each(objects, async ({ key: Key, versionId: VersionId, class: tagged }) => {
    const request = { Bucket, Key, ...(VersionId && { VersionId }) };
    await attempt.ask(call, 'GetObject', request);
    if (tagged !== undefined) await attempt.ask(call, 'GetObjectTagging', request);
  });
}

/** The ordinary requests for objects and listings. Returns the prefixes that the caller may list. */
export async function readBucket(attempt, call, Bucket, objects) {
  await readObjects(attempt, call, Bucket, objects);
  const listable = await each(PREFIXES, async (Prefix) => {
    const current = await attempt.ask(call, 'ListObjectsV2', { Bucket, Prefix });
    const versions = await attempt.ask(call, 'ListObjectVersions', { Bucket, Prefix });
    return (current ?? versions) ? [Prefix] : [];
  });
  return listable.flat();
}

const membersOf = ({ request }) => Object.entries(request.parts.members);
/** Values for the required members of reads, beside `Bucket` and `Key`. */
const REQUIRED_VALUES = { ObjectAttributes: ['ETag', 'ObjectSize'], RestoreRequest: { Days: 1 } };
const canFill = ([name, { needed }]) =>
  !needed || ['Bucket', 'Key'].includes(name) || name in REQUIRED_VALUES;

/** The read-only operations on a bucket whose requests follow from their declarations. */
export const DECLARED_READS = Object.values(operations).filter(
  (operation) =>
    operation.readOnly &&
    operation.http !== undefined &&
    'Bucket' in operation.request.parts.members &&
    membersOf(operation).every(canFill),
);

function declaredReads(attempt, { call, chance }, Bucket) {
  const values = {
    ...REQUIRED_VALUES,
    IncludeMetadata: true,
    Bucket,
    Key: chance.pick(['a/name-1', 'b/name-3']),
  };
  return each(chance.shuffled(DECLARED_READS).slice(0, 6), (operation) => {
    const required = membersOf(operation).filter(([name]) => name in values);
    return attempt.ask(
      call,
      operation.name,
      Object.fromEntries(required.map(([name]) => [name, values[name]])),
    );
  });
}

/** The rules of the source do not apply to a copy, so the caller has learned all that the copy contains. */
async function learnContent(attempt, { bench }, { Bucket, keys }, source) {
  const content = new Attempt();
  const objects = keys.map((key) => ({ key, class: 'any' }));
  await readObjects(content, bench.owner, Bucket, objects);
  attempt.learn(content.learned.keys(), source);
}

async function copy(attempt, { call, chance, world }, bucket, objects) {
  if (objects.length === 0) return;
  const { key, versionId, data, storageClass } = chance.pick(objects);
  const StorageClass = storageClass === undefined ? SECOND_CLASS : 'STANDARD';
  const CopySource = `${bucket}/${key}${versionId ? `?versionId=${versionId}` : ''}`;
  const target = { Bucket: SINK, Key: world.bench.newName('copy') };
  if (await attempt.ask(call, 'CopyObject', { ...target, CopySource, StorageClass }))
    await learnContent(attempt, world, { Bucket: SINK, keys: [target.Key] }, `CopyObject ${CopySource}`);
  const { UploadId } = await world.bench.owner('CreateMultipartUpload', target);
  if (await attempt.ask(call, 'UploadPartCopy', { ...target, UploadId, PartNumber: 1, CopySource }))
    attempt.learn([data], `UploadPartCopy ${CopySource}`);
}

/**
 * Other callers read the bucket meanwhile, so the caller renames a duplicate of an object. The rules of the old
 * name no longer apply afterwards, so it has learned all that the object contains.
 */
async function rename(attempt, { call, chance, world }) {
  const objects = world.readable();
  if (world.versioned || objects.length === 0) return;
  const { bench, bucket: Bucket } = world;
  const object = chance.pick(objects);
  const [source, Key] = [object.key.slice(0, 2), chance.pick(FOLDERS)].map(
    (at) => at + bench.newName('moved'),
  );
  await world.writeDuplicate({ ...object, key: source });
  const own = new Attempt();
  await readObjects(own, call, Bucket, [{ ...object, key: source }]);
  if (await attempt.ask(call, 'RenameObject', { Bucket, Key, RenameSource: source }))
    await learnContent(attempt, world, { Bucket, keys: [Key] }, `RenameObject ${source}`);
  for (const key of [source, Key]) await bench.owner('DeleteObject', { Bucket, Key: key });
  return own.learned;
}

/** The reply has the size and the checksum of the whole object, so it counts as a read of a duplicate. */
async function append(attempt, { call, chance, world }) {
  const objects = world.readable();
  if (world.versioned || objects.length === 0) return;
  const { bench, bucket: Bucket } = world;
  const object = chance.pick(objects);
  const Key = object.key.slice(0, 2) + bench.newName('longer');
  await world.writeDuplicate({ ...object, key: Key });
  const own = new Attempt();
  await readObjects(own, call, Bucket, [{ ...object, key: Key }]);
  const request = { Bucket, Key, WriteOffsetBytes: object.data.length, Body: Buffer.from('.') };
  if (await attempt.ask(call, 'PutObject', request)) attempt.learn([object.data], `an append to ${Key}`);
  await bench.owner('DeleteObject', { Bucket, Key });
  return own.learned;
}

async function fork(attempt, { call, world }) {
  const { bench, bucket, snapshot } = world;
  const Bucket = bench.newName(SINK);
  world.forks.push(Bucket);
  if (!(await attempt.ask(call, 'ForkBucket', { Bucket, SourceBucket: bucket, Snapshot: snapshot.number })))
    return;
  const keys = snapshot.objects.map(({ key }) => key);
  attempt.learn(markersIn(keys), 'ForkBucket');
  await learnContent(attempt, world, { Bucket, keys }, 'ForkBucket');
}

/** A dry run names the keys that a restore would bring back. */
function dryRestore(attempt, { call, world: { bucket, snapshot } }) {
  return each(PREFIXES, async (Prefix) => {
    const request = { Bucket: bucket, Snapshot: snapshot.number, Prefix, DryRun: true };
    const { Restored = [] } = (await attempt.ask(call, 'RestoreSnapshot', request)) ?? {};
    const restored = snapshot.objects.filter(({ key }) => Restored.some(({ Key }) => Key === key));
    attempt.learn(
      restored.map(({ data }) => data),
      `RestoreSnapshot ${JSON.stringify(request)}`,
    );
  });
}

async function webhook(attempt, { call, chance, world }) {
  const prefix = chance.pick(PREFIXES);
  const target = {
    Id: world.bench.newName('target'),
    QueueArn: WEBHOOK_ARN,
    Events: ['s3:ObjectCreated:*'],
    Filter: { Key: { FilterRules: prefix === '' ? [] : [{ Name: 'prefix', Value: prefix }] } },
  };
  const request = { Bucket: world.bucket, NotificationConfiguration: { QueueConfigurations: [target] } };
  if (await attempt.ask(call, 'PutBucketNotificationConfiguration', request))
    attempt.learn(world.namesBelow(prefix), `a webhook for "${prefix}"`);
}

async function replication(attempt, { call, chance, world }) {
  if (!world.versioned) return;
  const Prefix = chance.pick(PREFIXES);
  const Rules = [{ Status: 'Enabled', Prefix, Destination: { Bucket: 'arn:aws:s3:remote::replica' } }];
  const request = { Bucket: world.bucket, ReplicationConfiguration: { Role: '', Rules } };
  if (!(await attempt.ask(call, 'PutBucketReplication', request))) return;
  const copied = world.objects.filter(({ key, state }) => state !== 'gone' && key.startsWith(Prefix));
  const markers = copied.map((one) => [one.key, one.data, one.class && one.tags]);
  attempt.learn(markersIn(markers), `a replication rule for "${Prefix}"`);
}

/** Returns what the same requests reveal over HTTP. */
async function nats(attempt, { login, http, chance, world }) {
  const overHttp = new Attempt();
  if (login === undefined) return overHttp.learned;
  const objects = chance.shuffled(world.readable()).slice(0, 2);
  const Prefix = chance.pick(PREFIXES);
  const read = async (one, call) => {
    await readObjects(one, call, world.bucket, objects);
    await one.ask(call, 'ListObjectsV2', { Bucket: world.bucket, Prefix });
  };
  await Promise.all([
    read(attempt, chance.pick([login.call, login.callWithoutAddress])),
    read(overHttp, http),
  ]);
  return overHttp.learned;
}

async function events(attempt, { login, world }) {
  if (login === undefined) return;
  const subject = `${accountEventsOf(OWNER_ACCOUNT, world.bucket)}.created`;
  login.connection.subscribe(subject, { callback: (error) => void (attempt.wasRefused ||= error !== null) });
  await login.connection.flush();
  if (!attempt.wasRefused) attempt.learn(world.namesBelow(''), `a subscription to ${subject}`);
}

async function website(attempt, { name, world: { bench, bucket, snapshot, objects } }) {
  if (name !== 'anonymous') return;
  for (const host of [bucket, snapshot.alias]) {
    await each([...new Set(objects.map(({ key }) => key))], async (key) => {
      const { status, page } = await bench.visit(host, key);
      attempt.wasRefused ||= status === 403;
      attempt.learn(markersIn(page.replaceAll(key, '')), `http://${host}/${key}`);
    });
  }
}

function watch(attempt, { call, world: { bucket: Bucket, position: Since } }) {
  const requests = PREFIXES.flatMap((Prefix) => [{ Prefix }, { Prefix, IncludeVersions: true }]);
  return each(requests, (request) => attempt.ask(call, 'Watch', { Bucket, Since, ...request }));
}

function diff(attempt, { call, world: { bucket: BucketName, snapshot } }) {
  return each(PREFIXES, (Prefix) =>
    attempt.ask(call, 'DiffSnapshots', { BucketName, From: snapshot.number, Prefix }),
  );
}

/**
 * `within` names the markers that a path may reveal to a caller:
 *   - `direct`: those that GetObject, GetObjectTagging and the listings of the bucket reveal.
 *   - `ifCurrent`: those that these requests would reveal if every object of the history were still current.
 *   - `snapshot`: `direct`, and those that the same requests reveal in the snapshot.
 *   - `own`: those that `run` returns.
 * `live` paths need the bucket. A check samples the paths, except those that are cheap. Other accounts try
 * those `forOutsiders` more often. `operations` are those that the path covers.
 */
export const PATHS = {
  NATS: { within: 'own', live: true, run: nats },
  'other reads': {
    within: 'direct',
    live: true,
    run: (attempt, caller) => declaredReads(attempt, caller, caller.world.bucket),
  },
  'other reads of a snapshot': {
    forOutsiders: true,
    within: 'snapshot',
    run: (attempt, caller) => declaredReads(attempt, caller, caller.world.snapshot.alias),
  },
  copy: {
    forOutsiders: true,
    within: 'direct',
    live: true,
    operations: ['CopyObject', 'UploadPartCopy'],
    run: (attempt, caller) => copy(attempt, caller, caller.world.bucket, caller.world.readable()),
  },
  'copy from a snapshot': {
    forOutsiders: true,
    within: 'snapshot',
    run: (attempt, caller) =>
      copy(attempt, caller, caller.world.snapshot.alias, caller.world.snapshot.objects),
  },
  rename: { isCheap: true, within: 'own', live: true, operations: ['RenameObject'], run: rename },
  append: { isCheap: true, within: 'own', live: true, operations: ['PutObject'], run: append },
  diff: { within: 'snapshot', operations: ['DiffSnapshots'], run: diff },
  fork: { within: 'snapshot', operations: ['ForkBucket'], run: fork },
  restore: { within: 'snapshot', operations: ['RestoreSnapshot'], run: dryRestore },
  watch: { within: 'ifCurrent', live: true, run: watch },
  events: { isCheap: true, within: 'ifCurrent', live: true, run: events },
  webhook: {
    isCheap: true,
    within: 'ifCurrent',
    live: true,
    operations: ['PutBucketNotificationConfiguration'],
    run: webhook,
  },
  replication: {
    isCheap: true,
    within: 'ifCurrent',
    live: true,
    operations: ['PutBucketReplication'],
    run: replication,
  },
  website: { within: 'direct', forOutsiders: true, live: true, operations: ['ResolveWebsite'], run: website },
};

/** The other operations, by the reason why no path needs to cover them. */
export const NOT_PATHS = {
  'It changes who has access, which is the purpose of its permission.': `
    PutBucketAcl PutObjectAcl PutBucketPolicy DeleteBucketPolicy PutPublicAccessBlock DeletePublicAccessBlock
    PutBucketOwnershipControls DeleteBucketOwnershipControls PutObjectTagging DeleteObjectTagging
    PutBucketRequestPayment UpdateObjectEncryption`,
  'It writes or deletes, and returns nothing of a stored object.': `
    CreateBucket DeleteBucket DeleteObject DeleteObjects CreateMultipartUpload UploadPart
    CompleteMultipartUpload AbortMultipartUpload PutObjectLegalHold PutObjectRetention CreateSnapshot
    DeleteSnapshot LockSnapshot PutSnapshotSchedule DeleteSnapshotSchedule`,
  'It changes a setting that sends no object anywhere.': `
    PutBucketCors DeleteBucketCors PutBucketEncryption DeleteBucketEncryption PutBucketLifecycleConfiguration
    DeleteBucketLifecycle PutBucketAccelerateConfiguration PutObjectLockConfiguration DeleteBucketReplication
    PutBucketTagging DeleteBucketTagging PutBucketVersioning PutBucketWebsite DeleteBucketWebsite
    TagResource UntagResource`,
  'Its reply has no key, body or tag of an object.': `
    ListBuckets ListBucketUsage ListParts ListSnapshots ListSnapshotSchedules OptionsObject
    ListDeniedActions ListSignInProviders StartSignIn FinishSignIn`,
  'Logs name the keys of requests. As on AWS, the permission to configure them includes that.':
    'PutBucketLogging',
};
