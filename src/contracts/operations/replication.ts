// Declares the operations on the replication rules of a bucket, and those by which operators manage sites.

import { operation } from '../declaration.ts';
import { ofBucket } from '../members.ts';
import { flag, INT32_MAX, integer, list, object, oneOf, text } from '../shape.ts';
import { SITE_CA_BYTES_MAX, SITE_USERS_MAX } from '../sites.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS, BUCKET_RULES_ERRORS, tag } from './shared.ts';

const status = object({ Status: oneOf(['Enabled', 'Disabled'], 'Whether they are copied.') });

const rule = object(
  {
    ID: text(255, 'Name of the rule.').optional(),
    Priority: integer([0, INT32_MAX], 'If several rules match an object, the highest wins.').optional(),
    Status: oneOf(['Enabled', 'Disabled'], 'Whether the rule applies.'),
    Prefix: text(1024, 'Older form of a filter.').optional(),
    Filter: object(
      {
        Prefix: text(1024, 'Key prefix.').optional(),
        Tag: tag.optional(),
        And: object(
          {
            Prefix: text(1024, 'Key prefix.').optional(),
            Tags: list(1000, tag, 'Tags that an object must have.').element('Tag').optional(),
          },
          'Several conditions.',
        ).optional(),
      },
      'Which objects; all of them when empty.',
    ).optional(),
    DeleteMarkerReplication: status.optional(),
    ExistingObjectReplication: status.optional(),
    Destination: object(
      {
        Bucket: text(
          1024,
          '`arn:aws:s3:::BUCKET`, or `arn:aws:s3:SITE::BUCKET` where the bucket may use several sites.',
        ),
        StorageClass: text(64, 'Class of the replicas.').optional(),
        Account: text(64, 'With AccessControlTranslation: owner of the destination.').optional(),
        AccessControlTranslation: object(
          { Owner: oneOf(['Destination'], 'The destination owner owns the replicas.') },
          'ACLs are not replicated.',
        ).optional(),
        EncryptionConfiguration: object(
          { ReplicaKmsKeyID: text(2048, 'Destination KMS key for SSE-KMS objects.').optional() },
          'With SseKmsEncryptedObjects.',
        ).optional(),
        Metrics: object(
          {
            Status: oneOf(['Enabled', 'Disabled'], 'Stored; metrics are always on.'),
            EventThreshold: object(
              {
                Minutes: integer(
                  INT32_MAX,
                  'The threshold in minutes. It is stored and has no effect.',
                ).optional(),
              },
              'Emits no event.',
            ).optional(),
          },
          'Settings of replication metrics. They are stored and have no effect.',
        ).optional(),
      },
      'Destination.',
    ).lacking('ReplicationTime'),
    SourceSelectionCriteria: object(
      {
        SseKmsEncryptedObjects: status.optional(),
        ReplicaModifications: status.optional(),
      },
      'Whether to replicate SSE-KMS objects, and later changes to replicas.',
    ).optional(),
  },
  'A rule.',
);

const configuration = object(
  {
    Role: text(2048, "Grants nothing. A role of another account than the bucket's is refused."),
    Rules: list([1, 1000], rule, 'The rules.').element('Rule'),
  },
  'The configuration.',
);

export const getBucketReplication = operation('GetBucketReplication', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns the replication rules of a bucket.',
  http: 'GET bucket?replication',
  action: 's3:GetReplicationConfiguration',
  errors: [...BUCKET_ERRORS, 'ReplicationConfigurationNotFoundError'],
  request: ofBucket,
  reply: { ReplicationConfiguration: configuration.document('ReplicationConfiguration').optional() },
});

export const putBucketReplication = operation('PutBucketReplication', {
  kind: 'change',
  about:
    'Replicates objects to a site that serves the bucket. The caller must be allowed to read and decrypt them.',
  support: { partly: 'no time guarantee (`ReplicationTime`)' },
  http: 'PUT bucket?replication',
  action: 's3:PutReplicationConfiguration',
  errors: [...BUCKET_RULES_ERRORS, 'NotImplemented'],
  request: {
    ...ofBucket,
    ReplicationConfiguration: configuration.document('ReplicationConfiguration'),
  },
  reply: {},
});

export const deleteBucketReplication = operation('DeleteBucketReplication', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Stops replication. Replicas are kept.',
  http: 'DELETE bucket?replication',
  action: 's3:PutReplicationConfiguration',
  errors: BUCKET_CHANGE_ERRORS,
  request: ofBucket,
  reply: {},
});

const siteName = text([1, 64], 'The name in the ARN of a destination.', '^[A-Za-z0-9-]+$');
const siteEndpoint = text([1, 2048], 'The S3 endpoint, such as `https://10.9.0.1:8443`.');
const siteKey = text([1, 128], 'An access key at that site.');
const siteSecret = text([1, 1024], 'Its secret. It is stored encrypted and never returned.');
const siteAccounts = list(
  SITE_USERS_MAX,
  text(12, 'Twelve digits, or `*` for all accounts.', '^([0-9]{12}|\\*)$'),
  'The accounts that may use the site.',
);
const siteBuckets = list(
  SITE_USERS_MAX,
  text([1, 63], 'A name, or a pattern with `*` and `?`.', '^[a-z0-9.*?-]+$'),
  'The source buckets that may use the site; by default all.',
);
const siteLimits = {
  quic_port: integer(65_535, 'The UDP port; by default that of the endpoint. 0: HTTPS only.').optional(),
  rate_mib: integer(100_000, 'The most MiB per second to send.').optional(),
  full_speed: text(11, 'Hours in which `rate_mib` does not apply, such as `22:00-06:00`.').optional(),
};
const siteOptions = {
  buckets: siteBuckets.optional(),
  region: text([1, 64], 'By default the region of this cluster.').optional(),
  ca: text(
    [1, SITE_CA_BYTES_MAX],
    'CA certificates in PEM format; by default those of the system.',
  ).optional(),
  ...siteLimits,
};
const site = {
  name: siteName,
  source: oneOf(['file', 'metadata'], 'Whether it is a `[[site]]` or was added at run time.'),
  endpoint: siteEndpoint,
  region: text(255, 'Its region.'),
  access_key_id: siteKey,
  has_ca: flag('It was added at run time, and has a CA certificate of its own.').optional(),
  ...siteLimits,
  accounts: siteAccounts,
  accounts_from: oneOf(
    ['operator', 'first-use', 'contested', 'unassigned'],
    'Who chose `accounts`. `contested`: several accounts had rules for a `[[site]]` that names none, so it serves no account.',
  ),
  buckets: siteBuckets,
  warning: text(4096, 'What the operator should correct.').optional(),
};

export const adminAddSite = operation('AdminAddSite', {
  kind: 'change',
  about: 'Adds a site that buckets may replicate to.',
  subject: 's3.admin.addsite',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  request: {
    name: siteName,
    endpoint: siteEndpoint,
    access_key_id: siteKey,
    secret_access_key: siteSecret,
    accounts: siteAccounts,
    ...siteOptions,
  },
  reply: site,
});

export const adminSetSite = operation('AdminSetSite', {
  kind: 'change',
  about:
    'Changes the named settings of a site. Of a `[[site]]`, only `accounts` and `buckets` that the file omits.',
  subject: 's3.admin.setsite',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  request: {
    name: siteName,
    endpoint: siteEndpoint.optional(),
    access_key_id: siteKey.optional(),
    secret_access_key: siteSecret.optional(),
    accounts: siteAccounts.optional(),
    ...siteOptions,
    unset: list(
      5,
      oneOf(['region', 'ca', 'quic_port', 'rate_mib', 'full_speed']),
      'Settings that return to their default.',
    ).optional(),
  },
  reply: site,
});

export const adminListSites = operation('AdminListSites', {
  kind: 'read',
  about: 'Lists the sites and who may use them.',
  subject: 's3.admin.listsites',
  errors: ['ServiceUnavailable'],
  request: {},
  reply: {
    sites: list(10_000, object(site), 'The replication sites. Sites of the configuration file come first.'),
  },
});

export const adminRemoveSite = operation('AdminRemoveSite', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Removes a site that was added at run time. Rules that name it stop, and its replicas are kept.',
  subject: 's3.admin.removesite',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  request: { name: siteName },
  reply: {},
});
