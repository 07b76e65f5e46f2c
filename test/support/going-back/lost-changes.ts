// The rows for changes that no recovery can derive. The store must have exactly the saved state again, and
// the operator must be able to repeat the change, as the report advises.

import { isDeepStrictEqual } from 'node:util';
import type { Row } from './row.ts';
import type { Site } from './store.ts';

interface Change {
  readonly covers: readonly string[];
  /** The shards alone bring back nothing of what the change has removed. */
  readonly isRemoval?: boolean;
  /** Its result is the second argument of the other two. */
  readonly prepare?: (site: Site) => Promise<unknown>;
  readonly change: (site: Site, prepared) => Promise<unknown>;
  readonly read: (site: Site, prepared) => Promise<unknown>;
}

function rowOf({ covers, isRemoval, prepare, change, read }: Change): Row {
  return {
    covers,
    expected: 'undone',
    except: isRemoval ? { shards: 'safe' } : {},
    async *run(store, source) {
      const prepared = await prepare?.(store.here);
      const saved = await read(store.here, prepared);
      yield 'saved';
      await change(store.here, prepared);
      const changed = await read(store.here, prepared);
      yield 'went back';
      const found = await read(store.here, prepared);
      if (isDeepStrictEqual(saved, changed)) return 'the change has no effect';
      if (isDeepStrictEqual(found, changed)) return 'safe';
      // Nothing was saved, so the change may also lack what it needs, such as a bucket with Object Lock.
      if (source === 'shards') return 'undone';
      if (!isDeepStrictEqual(found, saved))
        return `${JSON.stringify(saved)} has become ${JSON.stringify(found)}`;
      await change(store.here, prepared);
      const repeated = await read(store.here, prepared);
      return isDeepStrictEqual(repeated, changed)
        ? 'undone'
        : `repeating it gives ${JSON.stringify(repeated)}`;
    },
  };
}

/** Something that one command adds, another one removes, and a third one lists as `name`. */
function removal(covers: string[], name: string, [add, remove, list]: string[]): Row {
  return rowOf({
    covers,
    isRemoval: true,
    prepare: (site) => site.run(add!),
    change: (site) => site.run(remove!),
    read: async (site) => (await site.run(list!)).includes(name),
  });
}

/** Something that one command sets, and another one shows, optionally for a new bucket. */
function assignment(covers: string[], shown: RegExp, [set, show, bucket]: string[]): Row {
  return rowOf({
    covers,
    prepare: async (site) => bucket !== undefined && site.addBucket(bucket),
    change: (site) => site.run(set!),
    read: async (site) => shown.test(await site.run(show!)),
  });
}

/** What the S3 operations `Put<name>` and `Get<name>` set and show. */
function s3Setting(cover: string, name: string, input: object): Row {
  const Bucket = `set-${name.toLowerCase()}`;
  const target = { Bucket, Key: 'first' };
  return rowOf({
    covers: [cover],
    prepare: async (site) => {
      await site.addBucket(Bucket, { hasLocks: /Lock|Hold|Retention/.test(name) });
      if (name === 'BucketAcl') await site.call('PutBucketOwnershipControls', { Bucket, OwnershipControls });
    },
    change: (site) => site.call(`Put${name}`, { ...target, ...input }),
    read: (site) =>
      site.call(`Get${name}`, target).then(
        (reply) => ({ ...reply, $metadata: undefined }),
        (error) => (error.$metadata?.httpStatusCode < 500 ? error.name : Promise.reject(error)),
      ),
  });
}

const Tagging = { TagSet: [{ Key: 'team', Value: 'red' }] };
const OwnershipControls = { Rules: [{ ObjectOwnership: 'ObjectWriter' }] };
const DENIAL = { Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject' };
const ISSUER = 'https://issuer.invalid';
const ADMINS = '--account 000000000000';

export const LOST_CHANGES: Readonly<Record<string, Row>> = {
  'a removed access key': rowOf({
    covers: ['subject k.', 'feature keys'],
    isRemoval: true,
    prepare: async (site) => (await site.json('key add --admin')).access_key_id,
    change: (site, id) => site.run(`key remove ${id}`),
    read: async (site, id) => (await site.run('key list')).includes(id),
  }),
  'a removed user': removal(['feature iam', 'record removed-import.'], 'leaver', [
    'user add leaver --bucket of-leaver',
    'user remove leaver',
    'user list',
  ]),
  'a removed role': removal(['record role.'], 'retired', [
    `role add retired --bucket none --trust-account 000000000000`,
    'role remove retired',
    'role list',
  ]),
  'a removed identity provider': removal(['record oidc.', 'feature oidc'], ISSUER, [
    `oidc add ${ISSUER} ${ADMINS} --audience s3`,
    `oidc remove ${ISSUER} ${ADMINS}`,
    'oidc list',
  ]),
  'a removed account': removal(['record accounts', 'feature accounts'], 'former', [
    'account add former',
    'account remove former',
    'account list',
  ]),
  'a revoked join token': {
    ...rowOf({
      covers: ['record join'],
      prepare: async (site) => (await site.json('token add')).id,
      // The first of two recoveries from a backup has already dropped it.
      change: async (site, id) =>
        (await site.run('token list')).includes(id) && site.run(`token remove ${id}`),
      read: async (site, id) =>
        (await site.json('token list')).tokens.some((token) => token.id === id && token.state === 'open'),
    }),
    except: { backup: 'safe', shards: 'safe' },
  },
  // Spinifex removes an account by deleting its buckets. Its own record of the account does not go back.
  'a deleted bucket': rowOf({
    covers: ['subject b.', 'feature account removal'],
    prepare: (site) => site.addBucket('deleted'),
    change: async (site) => {
      await site.call('DeleteObject', { Bucket: 'deleted', Key: 'first' });
      await site.call('DeleteBucket', { Bucket: 'deleted' });
    },
    read: (site) => site.content('deleted', 'first'),
  }),
  'a deleted object': rowOf({
    covers: ['subject o.'],
    prepare: (site) => site.addBucket('emptied'),
    change: (site) => site.call('DeleteObject', { Bucket: 'emptied', Key: 'first' }),
    read: (site) => site.content('emptied', 'first'),
  }),
  'a renamed object': rowOf({
    covers: ['feature rename'],
    prepare: (site) => site.addBucket('renamed'),
    change: (site) =>
      site.call('RenameObject', { Bucket: 'renamed', Key: 'new', RenameSource: 'renamed/first' }),
    read: (site) => site.content('renamed', 'new'),
  }),
  'an append': {
    ...rowOf({
      covers: ['feature append'],
      prepare: (site) => site.addBucket('appended'),
      change: (site) => site.put('appended', 'first', { WriteOffsetBytes: 'first'.length }),
      read: (site) => site.content('appended', 'first'),
    }),
    except: { view: 'safe', backup: 'safe', shards: 'safe' },
  },
  'a new version': {
    ...rowOf({
      covers: ['subject v.'],
      prepare: (site) => site.addBucket('versioned', { isVersioned: true }),
      change: (site) => site.put('versioned', 'first', { Body: 'later' }),
      read: async (site) =>
        (await site.call('ListObjectVersions', { Bucket: 'versioned' })).Versions.map((one) => one.ETag),
    }),
    except: { view: 'safe', backup: 'safe', shards: 'safe' },
  },
  'the quota of an account': assignment(['record quota.'], /7654321/, [
    `bucket quota ${ADMINS} --objects 7654321`,
    'account show 000000000000 --json',
  ]),
  'the quota of a bucket': assignment(['setting quota'], /1234567/, [
    'bucket quota --bucket capped --objects 1234567',
    'du --json',
    'capped',
  ]),
  'the rate limit of an account': assignment(['record rate.', 'feature traffic'], /98765/, [
    `bucket rate-limit ${ADMINS} --requests 98765`,
    'bucket rate-limit --json',
  ]),
  'the rate limit of a bucket': assignment(['setting rateLimit'], /56789/, [
    'bucket rate-limit --bucket limited --requests 56789',
    'bucket rate-limit --json',
    'limited',
  ]),
  'the read options of a bucket': assignment(['setting fastReads', 'feature fast reads'], /chunks/, [
    'bucket fast-reads --bucket fast --write-once chunks/*',
    'bucket fast-reads --bucket fast',
    'fast',
  ]),
  // Each node keeps a copy of the cluster record.
  'a setting of the cluster': {
    ...assignment(['subject _m.cluster'], /86400/, [
      'config set reclaim.grace_seconds 86400',
      'config get reclaim.grace_seconds --json',
    ]),
    except: { view: 'safe', backup: 'safe', shards: 'safe' },
  },
  'a bucket policy': s3Setting('setting policy', 'BucketPolicy', {
    Policy: JSON.stringify({
      Version: '2012-10-17',
      Statement: [{ ...DENIAL, Resource: 'arn:aws:s3:::set-bucketpolicy/*' }],
    }),
  }),
  'Block Public Access': s3Setting('setting publicAccessBlock', 'PublicAccessBlock', {
    PublicAccessBlockConfiguration: { BlockPublicPolicy: true },
  }),
  'the ownership of objects': s3Setting('setting ownership', 'BucketOwnershipControls', {
    OwnershipControls,
  }),
  'the ACL of a bucket': s3Setting('setting acl', 'BucketAcl', { ACL: 'public-read' }),
  'CORS rules': s3Setting('setting cors', 'BucketCors', {
    CORSConfiguration: { CORSRules: [{ AllowedMethods: ['GET'], AllowedOrigins: ['*'] }] },
  }),
  'the tags of a bucket': s3Setting('setting tags', 'BucketTagging', { Tagging }),
  'default encryption': s3Setting('setting encryption', 'BucketEncryption', {
    ServerSideEncryptionConfiguration: {
      Rules: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms' } }],
    },
  }),
  'a website': s3Setting('setting website', 'BucketWebsite', {
    WebsiteConfiguration: { IndexDocument: { Suffix: 'index.html' } },
  }),
  'access logging': s3Setting('setting logging', 'BucketLogging', {
    BucketLoggingStatus: { LoggingEnabled: { TargetBucket: 'set-bucketlogging', TargetPrefix: 'log/' } },
  }),
  'Requester Pays': s3Setting('setting requestPayment', 'BucketRequestPayment', {
    RequestPaymentConfiguration: { Payer: 'Requester' },
  }),
  'a default retention': s3Setting('setting objectLock', 'ObjectLockConfiguration', {
    ObjectLockConfiguration: {
      ObjectLockEnabled: 'Enabled',
      Rule: { DefaultRetention: { Mode: 'GOVERNANCE', Days: 1 } },
    },
  }),
  'the retention of an object': s3Setting('subject v.', 'ObjectRetention', {
    Retention: { Mode: 'COMPLIANCE', RetainUntilDate: new Date(Date.now() + 86_400_000) },
  }),
  'a legal hold': s3Setting('subject v.', 'ObjectLegalHold', { LegalHold: { Status: 'ON' } }),
  'the tags of an object': s3Setting('subject o.', 'ObjectTagging', { Tagging }),
};
