// Lists the requests that only MinIO knows and that this store refuses, each with its alternative.
// docs/reference/minio.md shows this table, together with the extensions that work.

import type { IncomingHttpHeaders } from 'node:http';
import type { S3ErrorCode } from '../../../contracts/s3-errors.ts';
import type { RequestTarget } from '../request-target.ts';

/** A request with the operation that S3's routes chose for it. */
export interface RoutedRequest {
  readonly operation: string;
  readonly method: string;
  readonly target: RequestTarget;
  readonly headers: IncomingHttpHeaders;
}

export function isFromMinioSdk(headers: IncomingHttpHeaders): boolean {
  return headers['user-agent']?.startsWith('MinIO ') === true;
}

export interface Extension {
  /** Completes "Predastore does not have MinIO's …". */
  readonly feature: string;
  /** Full sentences. */
  readonly alternative: string;

  /** A name that ends with `*` is a prefix. */
  readonly headers?: readonly string[];
  readonly parameters?: readonly string[];
  /** Elements of request documents. */
  readonly elements?: readonly string[];
  /** Matches the name and the value that an InvalidArgument reports for a document, as `Name=value`. */
  readonly argument?: RegExp;
  readonly formFields?: readonly string[];
  /** Actions of STS, and parameters of its actions. */
  readonly stsNames?: readonly string[];
  /** Matches what follows `/minio/` in the path. The first extension that matches applies. */
  readonly path?: RegExp;

  /** Whether a header, parameter or element has MinIO's meaning in this request. Absent: it always has. */
  readonly applies?: (request: RoutedRequest, value: string) => boolean;
  /** The extension makes a difference only where the store answers with this error. */
  readonly replaces?: S3ErrorCode;
  /** With `replaces`: the flag of the origin that tells the store about the extension. */
  readonly marks?: 'forcesDeletion';
  /** MinIO's clients sign the request in a way that S3 rejects. */
  readonly skipsSignature?: true;
}

/** The spellings that MinIO reads as true. */
const TRUE = /^(?:true|t|1)$/i;

const flagOf =
  (name: string): NonNullable<Extension['applies']> =>
  ({ operation }, value) =>
    operation === name && TRUE.test(value);

const readsContainer = ({ method, target }: RoutedRequest): boolean =>
  method === 'GET' && target.level !== 'object';

const isOfBucket = ({ target }: RoutedRequest): boolean => target.level === 'bucket';

/** The store checks the permission for these headers, so they are no way to store an archive by mistake. */
const isReplicaOrImport = ({ headers }: RoutedRequest): boolean =>
  (headers['x-predastore-replica-version'] ?? headers['x-predastore-imported-as']) !== undefined;

const OF_OBJECTS: readonly Extension[] = [
  {
    feature: 'forced deletion of a prefix or of all versions',
    alternative:
      'Nothing was deleted. Use `mc rm --recursive --force --versions`, or list the versions and delete them.',
    headers: ['x-minio-force-delete'],
    applies: flagOf('DeleteObject'),
    marks: 'forcesDeletion',
    replaces: 'NotImplemented',
  },
  {
    feature: 'extraction of uploaded archives (snowball)',
    alternative: 'Nothing was stored. Upload each object by itself.',
    headers: ['x-amz-meta-snowball-auto-extract'],
    applies: (request, value) =>
      request.operation === 'PutObject' && value === 'true' && !isReplicaOrImport(request),
  },
  {
    feature: 'fan-out upload',
    alternative: 'Upload the object once, and copy it with CopyObject.',
    formFields: ['x-minio-fanout-list'],
  },
  {
    feature: 'extraction of files from ZIP archives',
    alternative: 'Download the archive, or read ranges of it.',
    headers: ['x-minio-extract'],
    applies: ({ method, target: { key, query } }, value) =>
      (method === 'GET' || method === 'HEAD') &&
      value === 'true' &&
      (key === '' ? (query.get('prefix') ?? '') : key).includes('.zip/'),
  },
  {
    feature: 'object lambdas and prompts',
    alternative: 'Download the object, and process it in the application.',
    parameters: ['lambdaArn'],
    applies: ({ target }) => target.level === 'object',
  },
  {
    feature: 'second prefix for user metadata',
    alternative: 'Use x-amz-meta- instead of x-minio-meta-.',
    headers: ['x-minio-meta-*'],
    applies: ({ operation }) => ['PutObject', 'CopyObject', 'CreateMultipartUpload'].includes(operation),
  },
  {
    feature: 'transfers over RDMA',
    alternative: 'Transfer the object over HTTP.',
    headers: ['x-amz-rdma-token'],
  },
];

const OF_BUCKETS: readonly Extension[] = [
  {
    feature: 'forced deletion of a bucket with objects',
    alternative: 'Use `mc rb --force`, or delete all versions first.',
    headers: ['x-minio-force-delete'],
    applies: flagOf('DeleteBucket'),
    replaces: 'BucketNotEmpty',
  },
  {
    feature: 'forced creation of an existing bucket',
    alternative: 'You own the bucket already. Set its versioning and Object Lock with their own calls.',
    headers: ['x-minio-force-create'],
    applies: flagOf('CreateBucket'),
    replaces: 'BucketAlreadyOwnedByYou',
  },
  {
    feature: 'event stream',
    alternative: 'Use `predastore watch`, or send the events to a webhook with `predastore webhook`.',
    parameters: ['events'],
    applies: readsContainer,
    // minio-go does not sort the values of a repeated parameter.
    skipsSignature: true,
  },
  {
    feature: 'events for reads, buckets, tiers and the scanner',
    alternative: 'Select `put` and `delete`. The access log records reads.',
    argument: /^Event=s3:(?:ObjectAccessed|ObjectTransition|Scanner|BucketCreated|BucketRemoved):/,
  },
  {
    feature: 'events for tags, locks and special deletions',
    alternative: 'Select s3:ObjectTagging:* or s3:ObjectRemoved:*. The access log records changes of locks.',
    argument:
      /^Event=s3:Object(?:Created:\w+(?:Tagging|Retention|LegalHold)|Removed:(?:NoOP|DeleteAllVersions))$/,
  },
  {
    feature: 'event targets other than webhooks',
    alternative: 'Add a webhook with `predastore webhook add`, or read the events from NATS.',
    argument: /^ARN=arn:minio:sqs:.*:(?!webhook$)\w+$/,
  },
  {
    feature: 'exceptions from versioning',
    alternative: 'Use a lifecycle rule with NoncurrentVersionExpiration, or a bucket without versioning.',
    elements: ['ExcludedPrefixes', 'ExcludeFolders', 'PurgeOnDelete'],
  },
  {
    feature: 'lifecycle actions on all versions',
    alternative: 'Combine Expiration, NoncurrentVersionExpiration and ExpiredObjectDeleteMarker.',
    elements: ['ExpiredObjectAllVersions', 'DelMarkerExpiration', 'AllVersionsExpiration'],
  },
  {
    feature: 'remote tiers',
    alternative: "Name one of AWS's storage classes, and give it disks with `predastore class`.",
    // Other clients get AWS's error for an unknown class.
    elements: ['StorageClass'],
    applies: ({ headers }) => isFromMinioSdk(headers),
  },
  {
    feature: 'compression by lifecycle rules',
    alternative: 'Compress objects before the upload.',
    elements: ['Compression', 'NoncurrentVersionCompression'],
  },
  {
    feature: 'inventory jobs',
    alternative: 'List the bucket, or use `predastore du`.',
    parameters: ['minio-inventory'],
    applies: isOfBucket,
  },
  {
    feature: 'QoS rules',
    alternative: 'Use `predastore bucket rate-limit`.',
    parameters: ['qos', 'qos-metrics'],
    applies: isOfBucket,
  },
];

const REPLICATION_PROTOCOL = {
  feature: 'replication protocol',
  alternative: 'Use `predastore import` to copy objects with their times and ETags.',
} as const;

const OF_REPLICATION: readonly Extension[] = [
  {
    ...REPLICATION_PROTOCOL,
    // `x-minio-source-proxy-request` is absent: it forbids asking another site, which this store never does.
    headers: [
      'x-minio-source-mtime',
      'x-minio-source-etag',
      'x-minio-source-deletemarker*',
      'x-minio-source-replication-*',
      'x-minio-check-replication-ready',
    ],
  },
  {
    ...REPLICATION_PROTOCOL,
    parameters: ['versionId'],
    applies: ({ method, operation, target: { level, query } }, value) =>
      operation === 'CreateMultipartUpload'
        ? value !== ''
        : method === 'PUT' && level === 'object' && query.size === 1,
  },
  {
    feature: 'replication of permanent deletions',
    alternative: 'Leave DeleteReplication out, and expire old versions with a lifecycle rule at each site.',
    elements: ['DeleteReplication'],
  },
  {
    feature: 'replication reports and resynchronization',
    alternative: 'Use `predastore replication status` and `predastore replication verify`.',
    parameters: [
      'replication-metrics',
      'replication-check',
      'replication-reset',
      'replication-reset-status',
      'replication-reset-cancel',
    ],
    applies: isOfBucket,
  },
];

const OF_STS: readonly Extension[] = [
  {
    feature: 'own ways to sign in',
    alternative: 'Use AssumeRole with an access key, or AssumeRoleWithWebIdentity with OpenID Connect.',
    stsNames: [
      'AssumeRoleWithLDAPIdentity',
      'AssumeRoleWithCertificate',
      'AssumeRoleWithCustomToken',
      'AssumeRoleWithClientGrants',
    ],
  },
  {
    feature: 'revocation of sessions by type',
    alternative: 'Leave TokenRevokeType out, and use `predastore session revoke`.',
    stsNames: ['TokenRevokeType'],
  },
  {
    feature: 'use of access and refresh tokens',
    alternative: 'Send only WebIdentityToken.',
    stsNames: ['WebIdentityAccessToken', 'WebIdentityRefreshToken'],
  },
];

/** It has no name of its own: the request lacks a parameter that AWS requires. */
export const WEB_IDENTITY_WITHOUT_ROLE: Extension = {
  feature: 'policies in the claims of a token',
  alternative: 'Create a role with `predastore role add`, and send its RoleArn.',
};

/** Words in the names of admin calls, and the commands that replace them. The first match applies. */
const ADMIN_COMMANDS: readonly (readonly [words: string, command: string])[] = [
  ['import-iam', 'import --iam'],
  ['service-account|access-key', 'key'],
  ['revoke-tokens|temporary-account', 'session'],
  ['idp-config|idp/(?:ldap|openid)', 'oidc'],
  ['user|group|policy|policies|accountinfo|export-iam', 'user'],
  ['quota', 'bucket quota'],
  ['remote-target', 'replication site'],
  ['replication', 'replication'],
  ['tier', 'class'],
  ['kms', 'kms'],
  ['config', 'config'],
  ['datausageinfo', 'du'],
  ['healthinfo|inspect|profil', 'support-bundle'],
  ['heal', 'tasks status repair'],
  ['pool|rebalance', 'node'],
  ['service', 'restart'],
  ['update', 'upgrade'],
  ['trace|top|metrics', 'top'],
  ['info', 'status'],
  ['', 'help'],
];

const OF_SERVER: readonly Extension[] = [
  ...ADMIN_COMMANDS.map(([words, command]) => ({
    feature: 'admin API',
    alternative: `Use \`predastore ${command}\` instead.`,
    path: new RegExp(`^admin/v\\d+/.*(?:${words})`),
  })),
  { feature: 'KMS API', alternative: 'Use `predastore kms` instead.', path: /^kms\/v\d+\// },
  {
    feature: 'metrics',
    alternative: 'Scrape /-/metrics, which has other metric names.',
    path: /^(?:v2\/metrics|metrics\/v3|prometheus\/metrics)(?:\/|$)/,
  },
];

export const EXTENSIONS: readonly Extension[] = [
  ...OF_OBJECTS,
  ...OF_BUCKETS,
  ...OF_REPLICATION,
  ...OF_STS,
  ...OF_SERVER,
];
