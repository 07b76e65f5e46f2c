// Lists the bucket settings that an import looks for, with how each is read from the source and written here.

import { isDeepStrictEqual } from 'node:util';
import { readDeclared } from '../../../../s3/gateway/document-codec.ts';
import { rewriteMinioDocument } from '../../../../s3/gateway/minio/documents.ts';
import { parseXml } from '../../../../s3/gateway/xml-parser.ts';
import type { RequestOf } from '../../../../contracts/operations.ts';
import type { Store } from '../../../../net/client/index.ts';
import { anonymousPolicyOf } from './anonymous-policy.ts';
import { interimPolicy, missingDenial } from './interim-policy.ts';
import { onlyDenials, portablePolicy, withSortedLists } from './portable-policy.ts';

export interface Parsed<T> {
  /** Undefined: there is nothing to copy. */
  readonly value: T | undefined;
  /** What the source has beyond `value`, and what to do about it. */
  readonly leftOut?: string;
}

export interface Interim<T> {
  /** The value while objects are copied. With `wanted` undefined, it is `here` without what that grants. */
  between(here: T | undefined, wanted: T | undefined, bucket: string): T | undefined;
  /** Why objects must not be copied although the import has tried to write the interim value. */
  missingLimit?(here: T | undefined, wanted: T, bucket: string): string | undefined;
}

export interface Setting<T = unknown> {
  /** The S3 subresource. */
  readonly query: string;
  /**
   * When it is written. The import withdraws access before it copies objects, and grants it afterwards.
   * - `before-objects`: it affects how objects are stored.
   * - `after-objects`: it neither gives nor limits access.
   * - `never`: it is only reported, so the import gives no access through it.
   * - `Interim`: it gives or limits access. It has an interim value first, and the source's afterwards.
   */
  readonly order: 'before-objects' | 'after-objects' | 'never' | Interim<T>;
  /** A bucket that has it once can never lose it. */
  readonly isPermanent?: true;
  /** With --skip, it is still read because other decisions depend on it, or even copied. */
  readonly whenSkipped?: 'read' | 'copied';
  parse(text: string): Parsed<T>;
  /** Replaces `parse` for a document that has another meaning at MinIO. */
  fromMinio?(text: string, bucket: string): Parsed<T>;
  /** The same text for equal documents. MinIO sends some lists in another order each time. */
  normalize?(text: string): string;
  /** Resolves with undefined for the default. A setting that cannot be copied has no `get` and no `put`. */
  get?(store: Store, Bucket: string): Promise<T | undefined>;
  put?(store: Store, Bucket: string, value: T): Promise<unknown>;
  remove?(store: Store, Bucket: string): Promise<unknown>;
  /** Whether a value here says nothing that the source's could contradict. */
  isBare?(value: T): boolean;
  /** A safe substitute for a value that this cluster refuses. */
  narrow?(value: T): T | undefined;
}

const setting = <T>(declared: Setting<T>): Setting => declared;

/** A setting that is only reported, if its document matches. */
function reported(query: string, isSet: RegExp, leftOut: string): Setting {
  // MinIO answers for logging with an example in a comment.
  const matches = (text: string): boolean => isSet.test(text.replace(/<!--.*?-->/gs, ''));
  return {
    query,
    order: 'never',
    parse: (text) => ({ value: undefined, ...(matches(text) && { leftOut }) }),
  };
}

function enabledIn(flags: object): Readonly<Record<string, true>> {
  return Object.fromEntries(
    Object.entries(flags).flatMap(([name, isOn]) => (isOn === true ? [[name, true]] : [])),
  );
}

/** By the name that --accept and --skip take, in the order in which they are written. */
export const SETTINGS: Readonly<Record<string, Setting>> = {
  versioning: setting<'Enabled' | 'Suspended'>({
    query: 'versioning',
    whenSkipped: 'copied',
    isPermanent: true,
    order: 'before-objects',
    parse: (text) => {
      const status = parseXml(text, 'VersioningConfiguration').child('Status')?.text.trim();
      const hasMore = /<ExcludedPrefixes>|<ExcludeFolders>true|<MfaDelete>Enabled/.test(text);
      return {
        value: status === 'Enabled' || status === 'Suspended' ? status : undefined,
        ...(hasMore && {
          leftOut: 'excluded prefixes and MFA delete do not exist here; every key is versioned',
        }),
      };
    },
    get: async (store, Bucket) => (await store.getBucketVersioning({ Bucket })).Status,
    put: (store, Bucket, Status) =>
      store.putBucketVersioning({ Bucket, VersioningConfiguration: { Status } }),
  }),
  'object-lock': setting({
    query: 'object-lock',
    isPermanent: true,
    whenSkipped: 'read',
    order: 'before-objects',
    parse: (text) => {
      const root = parseXml(text, 'ObjectLockConfiguration');
      if (root.child('ObjectLockEnabled')?.text.trim() !== 'Enabled') return { value: undefined };
      return { value: readDeclared(root, 'PutObjectLockConfiguration', 'ObjectLockConfiguration') };
    },
    get: async (store, Bucket) =>
      (await store.getObjectLockConfiguration({ Bucket })).ObjectLockConfiguration,
    isBare: ({ Rule }) => Rule === undefined,
    put: (store, Bucket, ObjectLockConfiguration) =>
      store.putObjectLockConfiguration({ Bucket, ObjectLockConfiguration }),
  }),
  // Every object is encrypted here, so only SSE-KMS is a setting. It uses the account's default key.
  encryption: setting<string>({
    query: 'encryption',
    order: 'before-objects',
    parse: (text) => ({ value: /<SSEAlgorithm>\s*(aws:kms(:dsse)?)/.exec(text)?.[1] }),
    get: async (store, Bucket) => {
      const [rule] = (await store.getBucketEncryption({ Bucket })).ServerSideEncryptionConfiguration.Rules;
      const algorithm = rule?.ApplyServerSideEncryptionByDefault?.SSEAlgorithm;
      return algorithm === 'AES256' ? undefined : algorithm;
    },
    put: (store, Bucket, SSEAlgorithm) => {
      const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm } }];
      return store.putBucketEncryption({ Bucket, ServerSideEncryptionConfiguration: { Rules } });
    },
  }),
  'public-access-block': setting<RequestOf<'PutPublicAccessBlock'>['PublicAccessBlockConfiguration']>({
    query: 'publicAccessBlock',
    whenSkipped: 'read',
    order: {
      between: (here, wanted) => (here && wanted ? { ...here, ...enabledIn(wanted) } : (here ?? wanted)),
    },
    parse: (text) => {
      const name = 'PublicAccessBlockConfiguration';
      const value = readDeclared(parseXml(text, name), 'PutPublicAccessBlock', name);
      return { value: Object.values(value).includes(true) ? value : undefined };
    },
    get: async (store, Bucket) =>
      (await store.getPublicAccessBlock({ Bucket })).PublicAccessBlockConfiguration,
    put: (store, Bucket, PublicAccessBlockConfiguration) =>
      store.putPublicAccessBlock({ Bucket, PublicAccessBlockConfiguration }),
  }),
  tags: setting<RequestOf<'PutBucketTagging'>['Tagging']['TagSet']>({
    query: 'tagging',
    // A condition can allow or deny by a tag, so only the source's tags are known to protect its new objects.
    order: { between: (_here, wanted) => wanted },
    normalize: (text) =>
      text
        .match(/<Tag>.*?<\/Tag>/gs)
        ?.sort()
        .join('') ?? text,
    parse: (text) => {
      const { TagSet } = readDeclared(parseXml(text, 'Tagging'), 'PutBucketTagging', 'Tagging');
      return { value: TagSet.length === 0 ? undefined : TagSet };
    },
    get: async (store, Bucket) => (await store.getBucketTagging({ Bucket })).TagSet,
    put: (store, Bucket, TagSet) => store.putBucketTagging({ Bucket, Tagging: { TagSet } }),
    remove: (store, Bucket) => store.deleteBucketTagging({ Bucket }),
  }),
  cors: setting<RequestOf<'PutBucketCors'>['CORSConfiguration']>({
    query: 'cors',
    order: {
      between: (here, wanted) => {
        const CORSRules = (here?.CORSRules ?? []).filter((rule) =>
          (wanted?.CORSRules ?? []).some((other) => isDeepStrictEqual(rule, other)),
        );
        return CORSRules.length === 0 ? undefined : { CORSRules };
      },
    },
    parse: (text) => ({
      value: readDeclared(parseXml(text, 'CORSConfiguration'), 'PutBucketCors', 'CORSConfiguration'),
    }),
    get: (store, Bucket) => store.getBucketCors({ Bucket }),
    put: (store, Bucket, CORSConfiguration) => store.putBucketCors({ Bucket, CORSConfiguration }),
    remove: (store, Bucket) => store.deleteBucketCors({ Bucket }),
  }),
  website: setting<RequestOf<'PutBucketWebsite'>['WebsiteConfiguration']>({
    query: 'website',
    // It serves only what the policy allows, so a site that has changed stays available.
    order: { between: (here, wanted) => here && wanted },
    parse: (text) => ({
      value: readDeclared(parseXml(text, 'WebsiteConfiguration'), 'PutBucketWebsite', 'WebsiteConfiguration'),
    }),
    get: (store, Bucket) => store.getBucketWebsite({ Bucket }),
    put: (store, Bucket, WebsiteConfiguration) => store.putBucketWebsite({ Bucket, WebsiteConfiguration }),
    remove: (store, Bucket) => store.deleteBucketWebsite({ Bucket }),
  }),
  lifecycle: setting({
    query: 'lifecycle',
    order: 'after-objects',
    whenSkipped: 'read',
    parse: (text) => {
      const root = parseXml(text, 'LifecycleConfiguration');
      rewriteMinioDocument(root, root.name);
      return { value: readDeclared(root, 'PutBucketLifecycleConfiguration', 'LifecycleConfiguration').Rules };
    },
    get: async (store, Bucket) => (await store.getBucketLifecycleConfiguration({ Bucket })).Rules,
    put: (store, Bucket, Rules) =>
      store.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules } }),
    remove: (store, Bucket) => store.deleteBucketLifecycle({ Bucket }),
  }),
  'request-payment': setting<'Requester'>({
    query: 'requestPayment',
    // It refuses anonymous requests.
    order: { between: (here, wanted) => here ?? wanted },
    parse: (text) => ({ value: /<Payer>\s*Requester/.test(text) ? 'Requester' : undefined }),
    get: async (store, Bucket) =>
      (await store.getBucketRequestPayment({ Bucket })).Payer === 'Requester' ? 'Requester' : undefined,
    put: (store, Bucket, Payer) =>
      store.putBucketRequestPayment({ Bucket, RequestPaymentConfiguration: { Payer } }),
  }),
  policy: setting<string>({
    query: 'policy',
    order: { between: interimPolicy, missingLimit: missingDenial },
    whenSkipped: 'read',
    normalize: withSortedLists,
    parse: portablePolicy,
    fromMinio: anonymousPolicyOf,
    get: async (store, Bucket) => (await store.getBucketPolicy({ Bucket })).Policy,
    put: (store, Bucket, Policy) => store.putBucketPolicy({ Bucket, Policy }),
    remove: (store, Bucket) => store.deleteBucketPolicy({ Bucket }),
    narrow: onlyDenials,
  }),
  acl: reported('acl', /<URI>|<Grant>.*<Grant>/s, 'it grants access to others; use a bucket policy here'),
  ownership: reported(
    'ownershipControls',
    /ObjectWriter|BucketOwnerPreferred/,
    'the bucket uses ACLs, which are not copied; use a bucket policy here',
  ),
  notification: reported(
    'notification',
    /<(Queue|Topic|CloudFunction|LambdaFunction|EventBridge)Configuration/,
    'its targets belong to the source; create them here with `predastore webhook` (docs/guide/events.md)',
  ),
  replication: reported(
    'replication',
    /<Rule>/,
    'its destinations belong to the source; add them here with `predastore replication site` (docs/guide/replication.md)',
  ),
  logging: reported('logging', /<TargetBucket>[^<]/, 'enable access logging here with PutBucketLogging'),
};
