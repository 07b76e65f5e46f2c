// The operations with which operators monitor and control replication.

import { operation } from '../declaration.ts';
import { NAMED_BUCKETS_MAX } from '../replica.ts';
import { dictionary, flag, integer, list, object, oneOf, text } from '../shape.ts';
import { REFILLED_VERSIONS_MAX, REPLICATION_LIST_VERSIONS_MAX } from '../../base/core/limits.ts';

const COUNT = Number.MAX_SAFE_INTEGER;
const SITES_MAX = 10_000;
const STATES = ['pending', 'failed', 'excluded'] as const;

const counts = {
  waiting_keys: integer(
    COUNT,
    'Keys with pending versions. It is at least 1 for a site that has not just confirmed its buckets. The total is also at least 1 unless the counts are `exact` and no verification runs.',
  ),
  waiting_bytes: integer(COUNT, 'Bytes of the pending versions.'),
  oldest: text(
    64,
    'When the oldest pending version was written or changed, ISO 8601; empty if there is none.',
  ),
  pending_versions: integer(COUNT, 'Versions that are still to be sent, counted once for each destination.'),
  failed_versions: integer(
    COUNT,
    'Versions that a destination refused. They are sent again only after a retry.',
  ),
  excluded_versions: integer(COUNT, 'Versions that match the filter of a rule but are not sent.'),
  excluded: dictionary(64, integer(COUNT), { about: 'The excluded versions by cause.' }),
};

const bySite = list(
  SITES_MAX,
  object({
    site: text(255, 'Empty for rules that name no known site.'),
    ...counts,
    problem: text(8192, 'Why versions are not reaching this site; empty if there is no problem.'),
    verifying: flag('A verification of this site has not finished.').optional(),
    confirming: flag(
      'The node is still asking this site for its buckets, or began that before this request. A request that follows at once waits for the same or newer answers.',
    ).optional(),
    bucket_count: integer(
      COUNT,
      'The source buckets with an enabled rule that may use this site. If it is 0, empty counts confirm nothing.',
    ).optional(),
    buckets: list(NAMED_BUCKETS_MAX, text(255), 'The names of the first of these buckets.').optional(),
  }),
  'The counts for each site.',
);

export const adminReplication = operation('AdminReplication', {
  kind: 'change',
  about:
    'Reports the status of replication, or pauses, resumes or verifies it. Every node answers; one of them replicates.',
  subject: 's3.admin.replication',
  everyNode: true,
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  actions: {
    effects: { report: 'read', pause: 'change', resume: 'change', verify: 'change', refill: 'change' },
    select: ({ action = 'report', refill }) => (refill === undefined ? action : 'refill'),
  },
  request: {
    action: oneOf(
      ['pause', 'resume', 'verify'],
      'Applies to the whole cluster within seconds. `resume` also ends the hold of a provisional recovery on replication. `verify` asks the destinations for every replicated version and sends again what they lack.',
    ).optional(),
    refill: object(
      { site: text([1, 64]), bucket: text([1, 255], 'Only this source bucket.').optional() },
      'With `verify`: also sends replicas back to this site that came from it, even if they were deleted there on purpose. It replaces an unfinished refill.',
    ).optional(),
  },
  reply: {
    state: oneOf(
      ['copying', 'paused', 'elsewhere'],
      '`elsewhere`: this node does not replicate, and its counts are 0.',
    ),
    waiting_keys: counts.waiting_keys,
    waiting_bytes: counts.waiting_bytes.optional(),
    oldest: counts.oldest,
    pending_versions: counts.pending_versions.optional(),
    failed_versions: counts.failed_versions.optional(),
    excluded_versions: counts.excluded_versions.optional(),
    excluded: counts.excluded.optional(),
    by_site: bySite.optional(),
    exact: flag('The counts include every write that was acknowledged before the request.').optional(),
    verifying: flag('A verification has been requested and has not finished.').optional(),
    last_report: object(
      { ...counts, by_site: bySite },
      'With `elsewhere`, if any bucket has rules: the counts that the replicating node saved last.',
    ).optional(),
    copied: integer(COUNT, 'Versions that this node has replicated since it started.'),
    copied_bytes: integer(COUNT, 'Bytes of the versions that this node has replicated since it started.'),
    refused: integer(COUNT, 'Versions that destinations have refused since this node started.'),
    problem: text(8192, 'Why versions are not reaching some site; empty if there is no problem.'),
    sites: list(
      1000,
      object({
        name: text(64, 'The name of the site.'),
        way: oneOf(['quic', 'https', 'http'], 'The protocol of its last answer.'),
      }),
      'The sites that have answered this node.',
    ).optional(),
  },
});

const selection = {
  bucket: text([1, 255], 'Only this bucket.').optional(),
  site: text(255, 'Only this site.').optional(),
  after: text(8192, '`next` of the previous page.').optional(),
};
const next = text(
  8192,
  'Where the next page begins; empty after the last page. A page before that may be empty.',
);

const versionAtSite = {
  bucket: text(255, 'The bucket at that site.'),
  key: text([1, 1024]),
  version_id: text(64),
};

export const adminReplicationList = operation('AdminReplicationList', {
  kind: 'read',
  about:
    'Lists pending, failed and excluded versions by bucket and key. Only the replicating node knows why a pending version waits.',
  subject: 's3.admin.replicationlist',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: {
    ...selection,
    state: oneOf(STATES, 'Only versions in this state.').optional(),
    limit: integer([1, REPLICATION_LIST_VERSIONS_MAX], 'The most versions in the page.').optional(),
    refill: flag(
      'With `site`: asks that site, and lists `changes` instead of `versions`. `state` and `limit` do not apply.',
    ).optional(),
  },
  reply: {
    versions: list(
      SITES_MAX,
      object({
        bucket: text(255),
        key: text(1024),
        version_id: text(64),
        size: integer(COUNT),
        modified: text(64, 'ISO 8601.'),
        site: text(255),
        destination: text(2048, 'The ARN in the rule.'),
        state: oneOf(STATES),
        exclusion: text(64, 'The cause of an exclusion, as in `excluded` of the status.').optional(),
        reason: text(8192, 'Empty for a pending version that only waits for its turn.'),
      }),
      'One entry for each version and destination.',
    ),
    changes: list(
      SITES_MAX,
      object({
        ...versionAtSite,
        change: oneOf(
          ['created', 'replaced', 'hidden', 'unknown'],
          'What the version does to the current object. `unknown`: the site refused to describe that object.',
        ),
      }),
      'With `refill`: the versions that a refill would make current at the site.',
    ).optional(),
    next,
  },
});

export const adminReplicationRetry = operation('AdminReplicationRetry', {
  kind: 'change',
  about:
    'Makes one page of failed versions pending again. The replicating node also retries delayed versions at once.',
  subject: 's3.admin.replicationretry',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  request: {
    ...selection,
    lost: list(
      REFILLED_VERSIONS_MAX,
      object(versionAtSite),
      'With `site`: makes only these versions pending, which that site has lost, even if they came from it. A `null` version is named by its `replica_id`.',
    ).optional(),
  },
  reply: {
    retried: integer(COUNT, 'Versions that are pending again.'),
    unsent: list(
      REFILLED_VERSIONS_MAX,
      object({ ...versionAtSite, reason: text(1024) }),
      'With `lost`: the versions that cannot be sent.',
    ).optional(),
    next,
  },
});
