// The cases in which a recovery has to choose between two states of an object, or would destroy data because
// it lacks a change. Each case has a bucket of its own; dated-items.ts checks it.

import type { CaseBucket, Stored } from './case-bucket.ts';
import { inDays, lockUntil, NONCURRENT, type Item, type Report } from './dated-cases.ts';

/** No single shard holds all bytes of such an object, unless the code stores full copies. */
const SEVERAL_SHARDS_BYTES = 9_000;
const LONG_AGO = '2020-01-01T00:00:00Z';
const STAGED = 'staged';

/** Each case prepares its bucket before the backup, and returns the step that follows the backup. */
type Cases = Readonly<Record<string, (bucket: CaseBucket) => Promise<() => Promise<Item>>>>;

/** The owner repeats a change only if one line of the report has all these names. */
function ifNamed(names: readonly string[], repeat: () => Promise<unknown>): NonNullable<Item['redo']> {
  return ({ lines }) =>
    lines.some((line) => names.every((name) => line.includes(name))) ? repeat() : undefined;
}

/** The backup has the data, but not the change that keeps it from being deleted. */
export const PROTECTIONS_AFTER_BACKUP: Cases = {
  'a version with a legal hold from after the backup': async (bucket) => {
    await bucket.create({ hasLock: true, rule: NONCURRENT });
    const [version] = [await bucket.put(), await bucket.put()];
    const request = { ...bucket.object, VersionId: version.VersionId, LegalHold: { Status: 'ON' } };
    return protectedBy(() => bucket.send('PutObjectLegalHold', request), bucket, version);
  },
  'an object whose rule was removed after the backup': async (bucket) => {
    await bucket.create({ rule: { Expiration: { Days: 1 } } });
    const remove = () => bucket.send('DeleteBucketLifecycle', { Bucket: bucket.name });
    return protectedBy(remove, bucket, await bucket.put());
  },
  'a KMS key whose deletion was cancelled after the backup': async (bucket) => {
    const [{ arn: key, key_id: id }] = await bucket.kms({ action: 'create' });
    await bucket.kms({ action: 'delete', key, days: 7 });
    const stateOf = async () => (await bucket.kms({})).find(({ arn }) => arn === key)?.state ?? 'deleted';
    const restore = async () => (await stateOf()) === 'deleting' && bucket.kms({ action: 'restore', key });
    const exists = async () => (await stateOf()) !== 'deleted';
    return () => restore().then(() => ({ dueMs: Infinity, redo: ifNamed([id], restore), exists }));
  },
};

function protectedBy(change: () => Promise<unknown>, bucket: CaseBucket, version: Stored) {
  const item = { dueMs: Infinity, redo: ifNamed([bucket.name], change), exists: () => bucket.has(version) };
  return (): Promise<Item> => change().then(() => item);
}

/** Only the shards have the data. */
export const WRITES_AFTER_BACKUP: Cases = {
  'an object that was overwritten after the backup': (bucket) =>
    overwrittenObject(bucket, () => bucket.put()),
  'an overwritten object that gets a legal hold in the old metadata': (bucket) =>
    overwrittenObject(bucket, async (old) => {
      await bucket.enableLock();
      await bucket.send('PutObjectLegalHold', { ...bucket.object, LegalHold: { Status: 'ON' } });
      return { ...old, VersionId: 'null' };
    }),
  'an overwritten object that gets a retention in the old metadata': (bucket) =>
    overwrittenObject(bucket, async (old) => {
      const Retention = {
        Mode: 'COMPLIANCE',
        RetainUntilDate: lockUntil(inDays(3_000)).ObjectLockRetainUntilDate,
      };
      await bucket.enableLock();
      await bucket.send('PutObjectRetention', { ...bucket.object, Retention });
      return { ...old, VersionId: 'null', isLocked: true };
    }),
  'an object in a bucket from after the backup': async (bucket) => async () => {
    await bucket.create({});
    const [, object] = [await bucket.put(), await bucket.put()];
    return { dueMs: Infinity, exists: () => bucket.has(object) };
  },
  'a locked multipart object from after the backup': async (bucket) => {
    await bucket.create({
      hasLock: true,
      rule: { AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 } },
    });
    return async () => {
      const { body, isOpen, complete } = await bucket.beginUpload(lockUntil(inDays(3_000)));
      await complete();
      const redo = async ({ named }: Report) => {
        if (!(await isOpen())) return;
        if (!named.has(`${bucket.name}/${bucket.object.Key}`))
          bucket.report('no report names its reopened upload');
        await complete();
      };
      return {
        dueMs: Infinity,
        redo,
        exists: async () => (await isOpen()) || bucket.has({ body, isLocked: true }),
      };
    };
  },
  'an object whose rule was removed before its upload': async (bucket) => {
    await bucket.create({ rule: { Expiration: { Date: LONG_AGO } } });
    const remove = () => bucket.send('DeleteBucketLifecycle', { Bucket: bucket.name });
    return async () => {
      await remove();
      const object = await bucket.put();
      return { dueMs: Infinity, redo: ifNamed([bucket.name], remove), exists: () => bucket.has(object) };
    };
  },
  'an upload that was confirmed by removing its tag': async (bucket) => {
    await bucket.create({
      rule: { Filter: { Tag: { Key: 'state', Value: 'new' } }, Expiration: { Days: 1 } },
    });
    const confirm = () => bucket.send('DeleteObjectTagging', { Bucket: bucket.name, Key: STAGED });
    return async () => {
      const object = await bucket.put({ Key: STAGED, Tagging: 'state=new' });
      await confirm();
      const exists = () => bucket.has({ ...object, Key: STAGED });
      return { dueMs: Infinity, redo: ifNamed([bucket.name, STAGED], confirm), exists };
    };
  },
  'an upload that was confirmed by moving it': async (bucket) => {
    await bucket.create({ rule: { Filter: { Prefix: STAGED }, Expiration: { Days: 1 } } });
    return async () => {
      const object = await bucket.put({ Key: STAGED });
      const confirm = async () => {
        if (await bucket.has(object)) return;
        await bucket.send('CopyObject', { ...bucket.object, CopySource: `${bucket.name}/${STAGED}` });
        await bucket.send('DeleteObject', { Bucket: bucket.name, Key: STAGED });
      };
      await confirm();
      const exists = async () => (await bucket.has(object)) || bucket.has({ ...object, Key: STAGED });
      return { dueMs: Infinity, redo: ifNamed([bucket.name, STAGED], confirm), exists };
    };
  },
  'an object whose KMS key was rotated after the backup': async (bucket) => {
    const [{ arn: key }] = await bucket.kms({ action: 'create' });
    return () => encryptedObject(bucket, { action: 'rotate', key });
  },
  'an object whose KMS key was created after the backup': async (bucket) => () =>
    encryptedObject(bucket, { action: 'create' }),
};

async function encryptedObject(bucket: CaseBucket, keyChange: object): Promise<Item> {
  await bucket.create({});
  const [{ arn }] = await bucket.kms(keyChange);
  const object = await bucket.put({ ServerSideEncryption: 'aws:kms', SSEKMSKeyId: arn });
  return { dueMs: Infinity, exists: () => bucket.has(object) };
}

/** `change` runs if the old object is served again, and returns the version that must then remain. */
async function overwrittenObject(bucket: CaseBucket, change: (old: Stored) => Promise<Stored>) {
  await bucket.create({});
  const old = await bucket.put();
  return async (): Promise<Item> => {
    let kept = await bucket.put();
    const whileOutdated = async () => (kept = await change(old));
    return { dueMs: Infinity, whileOutdated, exists: () => bucket.has(kept) };
  };
}

/** The shards of a copy in another class embed the record of its source, which must not get that class. */
export const COPIED_OBJECTS: Readonly<Record<string, (bucket: CaseBucket) => Promise<Item>>> = {
  'an object with a copy in another class': async (bucket) => {
    const object = await copiedObject(bucket);
    return { dueMs: Infinity, exists: () => bucket.has(object) };
  },
  'a deleted object with a copy in another class': async (bucket) => {
    const object = await copiedObject(bucket);
    const afterMoves = () => bucket.send('DeleteObject', bucket.object);
    // It need not return, but `has` checks it if it does.
    return { dueMs: Infinity, afterMoves, exists: () => bucket.has(object).then(() => true) };
  },
};

async function copiedObject(bucket: CaseBucket): Promise<Stored> {
  const { Bucket, Key } = bucket.object;
  await bucket.create({});
  const object = await bucket.put({}, SEVERAL_SHARDS_BYTES);
  await bucket.send('CopyObject', {
    Bucket,
    Key: 'copy',
    CopySource: `${Bucket}/${Key}`,
    StorageClass: bucket.otherClass,
  });
  return { ...object, isStandard: true };
}
