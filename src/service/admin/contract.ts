// What operators ask of nodes: what the operations say and hear.

import { operation } from '../../contracts/declaration.ts';
import {
  ACCESS_KEYS_PER_PAGE_MAX,
  BUCKET_POLICY_BYTES_MAX,
  KEY_BUCKETS_MAX,
  SHARDS_MAX,
  TRAFFIC_SAMPLES_MAX,
} from '../../core/limits.ts';
import { text, oneOf, integer, number, flag, list, object } from '../../contracts/shape.ts';

const lifecycle = object(
  {
    running: flag('This node is at it.'),
    examined: integer(Number.MAX_SAFE_INTEGER, 'Versions and uploads that this node looked at.'),
    expired: integer(Number.MAX_SAFE_INTEGER, 'Objects that it removed.'),
    marked: integer(Number.MAX_SAFE_INTEGER, 'Delete markers that it put over expired objects.'),
    noncurrent: integer(Number.MAX_SAFE_INTEGER, 'Noncurrent versions that it removed for good.'),
    markers: integer(Number.MAX_SAFE_INTEGER, 'Delete markers with nothing behind them that it removed.'),
    uploads: integer(Number.MAX_SAFE_INTEGER, 'Uploads that it aborted.'),
    passed_over: integer(
      Number.MAX_SAFE_INTEGER,
      'What was due and changed, or was locked, before it could be ended; it is judged anew by the next pass.',
    ),
    holder: text(64, 'Node that is at it, or was last, as far as this one knows; empty: none.'),
    held: text(1024, 'Why nothing is ended; empty: it is.'),
    completed: text(
      64,
      'When the last pass over all buckets ended, on whichever node. ISO 8601; empty: never.',
    ),
  },
  'Carrying out lifecycle rules, which one node at a time does for all buckets.',
);

const repair = object(
  {
    running: flag('A sweep is under way.'),
    rebuilt_shards: integer(Number.MAX_SAFE_INTEGER, 'Shards rebuilt.'),
    rebuilt_bytes: integer(Number.MAX_SAFE_INTEGER, 'Bytes of them.'),
    failures: integer(Number.MAX_SAFE_INTEGER, 'Tries that failed; they are made again.'),
    journal_paid: integer(Number.MAX_SAFE_INTEGER, 'Entries of the repair journal that are done with.'),
    journal_postponed: integer(Number.MAX_SAFE_INTEGER, 'Times that an entry was given back for later.'),
    sweep_blobs: integer(Number.MAX_SAFE_INTEGER, 'Blobs looked at by the sweep under way, or the last one.'),
    sweep_lost: integer(Number.MAX_SAFE_INTEGER, 'Shards it found absent from this disk.'),
    sweep_owed: integer(Number.MAX_SAFE_INTEGER, 'Shards it found recorded as missing.'),
    sweep_failed: integer(Number.MAX_SAFE_INTEGER, 'Shards it could not rebuild yet.'),
    sweep_completed: text(64, 'When the last sweep ended. ISO 8601; empty: never.'),
    sweep_total: integer(Number.MAX_SAFE_INTEGER, 'Blobs that a sweep looks at, about.').optional(),
    sweep_moving: integer(
      Number.MAX_SAFE_INTEGER,
      'Shards that this sweep took over from other nodes, or is about to.',
    ).optional(),
    eta_seconds: integer(
      Number.MAX_SAFE_INTEGER,
      'Time to the end of the sweep at its pace so far; 0: it is over.',
    ).optional(),
    moved_shards: integer(Number.MAX_SAFE_INTEGER, 'Shards taken over from other nodes.').optional(),
    moved_bytes: integer(Number.MAX_SAFE_INTEGER, 'Bytes of them.').optional(),
  },
  'Rebuilding of shards.',
);

const metadataServers = list(
  65_535,
  text(255),
  'Names of the NATS servers that hold a replica of the metadata.',
).optional();
const metadataNodes = list(
  65_535,
  integer([1, 65_535]),
  'The nodes that run those servers; empty with NATS servers of your own.',
).optional();

export const adminStatus = operation('AdminStatus', {
  about:
    'Says how a node is; the field names are the status contract of Spinifex. Every node answers: gather the replies.',
  subject: 's3.admin.status',
  everyNode: true,
  readOnly: true,
  errors: ['ServiceUnavailable'],
  request: {},
  reply: {
    node_id: text(255, 'This node.'),
    state: text(
      255,
      '`Leader` or `Follower` of the metadata stream, `Fenced` when it is read-only, `Unavailable` without a leader.',
    ),
    leader: text(255, 'Name of the server that leads the metadata stream; empty when there is none.'),
    leader_addr: text(255, 'Its address where known, else empty.'),
    term: text(255, 'Decimal; 0 where the metadata plane does not tell.'),
    commit_index: text(255, 'Last sequence of the metadata stream, decimal.'),
    applied_index: text(255, "Sequence up to which this node's view is complete, decimal."),
    is_leader: flag("This node's own server leads the metadata stream."),
    objects: integer(Number.MAX_SAFE_INTEGER, 'Objects in the view of this node.').optional(),
    buckets: integer(Number.MAX_SAFE_INTEGER, 'Buckets in the view of this node.').optional(),
    metadata_used_percent: integer(
      1000,
      'How full the store of the metadata is, by the limit that is nearest; at 100 new objects are refused.',
    ).optional(),
    version: text(255, 'Version of the software.').optional(),
    native_core: text(
      64,
      '`loaded`, or why the native core is not: `disabled`, `missing`, `damaged` or `incompatible`.',
    ).optional(),
    native_core_problem: text(1024, 'The cause and the remedy; absent if the core is loaded.').optional(),
    ready: flag('The node can serve requests: what `/-/readyz` says.').optional(),
    not_ready: text(1024, 'Why it cannot; absent where it can.').optional(),
    free_fraction: number([0, 1], 'Free part of the disk under its shards.').optional(),
    certificate_expires: text(
      64,
      'When the certificate of its S3 endpoint ends, ISO 8601; absent where it has none.',
    ).optional(),
    data_shards: integer(SHARDS_MAX, 'K: shards that are needed to read an object written now.').optional(),
    parity_shards: integer(SHARDS_MAX, 'M: how many more it has.').optional(),
    metadata_replicas: integer(65_535, 'Copies of the metadata that JetStream should have.').optional(),
    metadata_replicas_following: integer(65_535, 'How many of them keep up now.').optional(),
    repairs_owed: integer(
      Number.MAX_SAFE_INTEGER,
      'Entries of the repair journal for this node; absent where the journal does not answer.',
    ).optional(),
    caught_up: flag(
      'This node is known to have all its shards, and all metadata replicas are up to date. `s3.admin.health` answers for the cluster.',
    ).optional(),
    metadata_servers: metadataServers,
    metadata_nodes: metadataNodes,
    view_problem: text(1024, 'Why the node cannot read from its metadata view; absent if it can.').optional(),
    vault_up: flag(
      'Whether it last found Vault reachable and unsealed; absent without `[vault]`.',
    ).optional(),
    vault_problem: text(1024, 'Why it cannot use Vault; absent if it can.').optional(),
    ring_epoch: integer(
      Number.MAX_SAFE_INTEGER,
      'Epoch of the ring in its view; absent while the ring comes from the configuration.',
    ).optional(),
    shards_missing: integer(
      Number.MAX_SAFE_INTEGER,
      'Shards that its repair sweep found missing and has not rebuilt yet.',
    ).optional(),
    shards_unchecked: text(
      1024,
      'Why more shards may be missing; absent once a sweep has checked all of them.',
    ).optional(),
    shards_unplaced: integer(
      Number.MAX_SAFE_INTEGER,
      'Shards of removed nodes that no node of the cluster is free to take, as of its last sweep.',
    ).optional(),
    lowest_parity: integer(
      SHARDS_MAX,
      'The fewest parity shards of any object that its last sweep saw, or that it writes now; absent before the first sweep.',
    ).optional(),
    critical_domains: list(
      65_535,
      text(255),
      'Failure domains whose loss makes some object unreadable, as of its last sweep.',
    ).optional(),
  },
});

export const adminHealth = operation('AdminHealth', {
  about:
    'Says how many more node failures the cluster tolerates right now, and why. Any node answers, after asking all the others.',
  subject: 's3.admin.health',
  readOnly: true,
  errors: ['ServiceUnavailable'],
  request: {},
  reply: {
    state: oneOf(
      ['healthy', 'degraded', 'unknown', 'unavailable'],
      '`degraded`: a node, a shard or a metadata replica is missing. `unavailable`: requests may fail already.',
    ),
    caught_up: flag(
      'All nodes are ready and have all their shards, and all metadata replicas are up to date.',
    ),
    failures_tolerated: integer(
      SHARDS_MAX,
      'Nodes that may fail now, at least, with every object readable and the metadata in quorum; absent while it is not known.',
    ).optional(),
    failures_tolerated_max: integer(
      SHARDS_MAX,
      'The same with all nodes up and nothing missing; absent while it is not known.',
    ).optional(),
    unprotected_objects: flag('Some stored objects have no parity, although new ones get some.').optional(),
    summary: text(1024, 'The verdict, for people.'),
    reasons: list(100, text(2048), 'What is missing, what is not known yet, and what limits the layout.'),
    metadata_servers: metadataServers,
    metadata_nodes: metadataNodes,
  },
});

export const adminTraffic = operation('AdminTraffic', {
  about:
    'Says what all nodes together did in the last hour: requests over HTTP, and repairs. Any node answers, also for those that are down.',
  subject: 's3.admin.traffic',
  readOnly: true,
  errors: ['ServiceUnavailable'],
  request: {},
  reply: {
    seconds: integer([1, 3600], 'How long each sample is.'),
    until: text(64, 'When the last one ended, ISO 8601; empty: there is none yet.'),
    samples: list(
      TRAFFIC_SAMPLES_MAX,
      object({
        requests: integer(Number.MAX_SAFE_INTEGER, 'Requests that ended.'),
        errors: integer(Number.MAX_SAFE_INTEGER, 'Those of them that were answered with 5xx.'),
        received_bytes: integer(Number.MAX_SAFE_INTEGER, 'Bytes of request bodies.'),
        sent_bytes: integer(Number.MAX_SAFE_INTEGER, 'Bytes of reply bodies.'),
        busy_ms: integer(Number.MAX_SAFE_INTEGER, 'The time of all requests together.'),
        repaired_bytes: integer(Number.MAX_SAFE_INTEGER, 'Bytes of shards that were rebuilt or taken over.'),
        failed_repairs: integer(
          Number.MAX_SAFE_INTEGER,
          'Tries of repairs that failed; they are made again.',
        ),
      }),
      'One after the other, the oldest first.',
    ),
  },
});

export const adminMaintenance = operation('AdminMaintenance', {
  about:
    'Says how repair, scrubbing, the search for orphans and lifecycle rules are doing, and may have one of them run now. Every node answers: gather the replies.',
  subject: 's3.admin.maintenance',
  everyNode: true,
  errors: ['ServiceUnavailable'],
  request: {
    start: oneOf(
      ['repair', 'scrub', 'orphans', 'lifecycle', 'copies'],
      'Has this task run now; absent: only tells.',
    ).optional(),
    accept: flag(
      'With `start` = `orphans`: what is held back may go, an operator has looked at it. Default false.',
    ).optional(),
  },
  reply: {
    node_id: text(255, 'This node.'),
    repair: repair,
    scrub: object(
      {
        running: flag('A pass is under way.'),
        shards: integer(Number.MAX_SAFE_INTEGER, 'Shards read in this pass, or the last one.'),
        shards_in_store: integer(Number.MAX_SAFE_INTEGER, 'Shards of this node.'),
        damaged: integer(Number.MAX_SAFE_INTEGER, 'Of those read, how many were damaged.'),
        bytes_per_second: number([0, 9007199254740991], 'The pace.'),
        started: text(64, 'When the pass began. ISO 8601; empty: never.'),
        completed: text(64, 'When the last pass ended. ISO 8601; empty: never.'),
      },
      'Reading of every shard.',
    ),
    orphans: object(
      {
        running: flag('A search is under way.'),
        shards: integer(
          Number.MAX_SAFE_INTEGER,
          'Shards looked at by the search under way, or the last one.',
        ),
        suspects: integer(
          Number.MAX_SAFE_INTEGER,
          'Shards that no record named when last looked at, in their grace.',
        ),
        collected: integer(Number.MAX_SAFE_INTEGER, 'Shards deleted.'),
        held: text(1024, 'Why nothing is collected; empty: it is.'),
        completed: text(64, 'When the last search ended. ISO 8601; empty: never.'),
      },
      'Shards that no record names.',
    ),
    lifecycle: lifecycle.optional(),
    copies: object(
      {
        running: flag('One is being made.'),
        kept: integer(Number.MAX_SAFE_INTEGER, 'Copies there are.'),
        newest: text(64, 'When the newest was made. ISO 8601; empty: there is none.'),
        applied: integer(Number.MAX_SAFE_INTEGER, 'The last change of the metadata that is in the newest.'),
        records: integer(Number.MAX_SAFE_INTEGER, 'Records in the newest.'),
        failures: integer(Number.MAX_SAFE_INTEGER, 'Tries that made none, since the node was started.'),
        held: text(1024, 'Why the last try made none; empty: it made one.'),
      },
      'Copies of all metadata that this node keeps beside its view.',
    ).optional(),
  },
});

export const adminMembership = operation('AdminMembership', {
  about:
    'Says which nodes take shards, and changes that. Every node answers on the general subject: ask one node for a change.',
  subject: 's3.admin.membership',
  everyNode: true,
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: {
    action: oneOf(
      ['add', 'drain', 'remove', 'accept'],
      '`add`: a node that has introduced itself takes shards (also: ends its draining). `drain`: it takes no new ones and the others take over what it has. `remove`: it leaves the ring. `accept`: its id may come back with another key. Absent: only tells.',
    ).optional(),
    node: integer([1, 65_535], 'The node it is about.').optional(),
    weight: number([0.01, 64], 'With `add`: share of the data relative to the others. Default 1.').optional(),
    domain: text([1, 255], 'With `add`: what fails together with it.').optional(),
    force: flag(
      'With `remove`: although records name it, because it is gone for good. Its shards are rebuilt elsewhere. Default false.',
    ).optional(),
    count: flag('Counts the shards of every node; takes a look at every record. Default false.').optional(),
  },
  reply: {
    epoch: integer(Number.MAX_SAFE_INTEGER, 'Epoch of the ring in force.'),
    source: oneOf(
      ['configuration', 'metadata'],
      'Where the ring comes from: the metadata wins once it has one.',
    ),
    changed: text(64, 'When it was last changed. ISO 8601; empty: never.'),
    nodes: list(
      65_535,
      object({
        node: integer([1, 65_535], 'Its id.'),
        state: oneOf(['active', 'draining', 'outside'], '`outside`: a member that takes no shards.'),
        weight: number([0, 9007199254740991], 'Share of the data relative to the others.'),
        domain: text(255, 'What fails together with it; empty: it fails alone.'),
        since: integer(Number.MAX_SAFE_INTEGER, 'Epoch in which it joined.'),
        address: text(255, 'Where its shards are served; empty: it has not introduced itself.'),
        shards: integer(
          Number.MAX_SAFE_INTEGER,
          'Blobs that have a shard on it; only when it was asked to count.',
        ).optional(),
      }),
      'In the order of their ids.',
    ),
  },
});

const accessKeyId = text([3, 128], 'The id of the key.', '^[A-Za-z0-9._@+-]+$');
const keyPolicy = text(
  BUCKET_POLICY_BYTES_MAX,
  'What the key may do, as IAM writes policies of users: JSON. Empty: whatever its account may do.',
);
const keyEnd = text(64, 'When the key ends, ISO 8601. Empty: never.');
const keyBuckets = list(
  1000,
  text([1, 255]),
  'The key may use only these buckets. Empty: all buckets of its account.',
);
const keyReadOnly = flag('The key may only read.');
const keyReplication = flag('The key may write replicas for another site.');
const keyScope = {
  buckets: keyBuckets.optional(),
  read_only: keyReadOnly.optional(),
  replication: keyReplication.optional(),
};
const accessKey = {
  access_key_id: accessKeyId,
  account: text([12, 12], 'Twelve digits.'),
  name: text(128, 'What people call it; may be empty.'),
  created: text(64, 'ISO 8601.'),
  expires: keyEnd,
  limited: flag('It has a policy.'),
  scope: object(
    { buckets: keyBuckets, read_only: keyReadOnly, replication: keyReplication },
    'What its policy was built from. Absent for a custom policy or none. In a list of all keys, also absent if the policy names many buckets.',
  ).optional(),
};

export const adminCreateKey = operation('AdminCreateKey', {
  about: 'Makes an access key for S3, which every node knows at once.',
  subject: 's3.admin.createkey',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: {
    account: text([12, 12], 'Whose it is: twelve digits.', '^[0-9]{12}$'),
    name: text(128, 'What people call it.').optional(),
    policy: keyPolicy.optional(),
    ...keyScope,
    expires: keyEnd.optional(),
    access_key_id: accessKeyId.optional(),
    secret_access_key: text([8, 128], 'Of a key that programs have already. Absent: a new one.').optional(),
  },
  reply: {
    ...accessKey,
    secret_access_key: text(128, 'Told this once, and never again.'),
  },
});

export const adminKms = operation('AdminKms', {
  about: 'Says which keys there are to encrypt objects under (SSE-KMS), and changes them.',
  subject: 's3.admin.kms',
  errors: ['InvalidRequest', 'NotImplemented', 'ServiceUnavailable'],
  request: {
    action: oneOf(
      ['create', 'rotate', 'disable', 'enable', 'delete', 'restore'],
      '`rotate`: what is new gets a new secret, the others stay for what there is. `delete`: after `days` everything under the key is unreadable for good; `restore` ends the wait. Absent: only tells.',
    ).optional(),
    key: text([1, 2048], 'Id, ARN or alias; needed by all but `create`. Absent: tells of all.').optional(),
    account: text([12, 12], 'Whose key it is or will be: twelve digits.', '^[0-9]{12}$').optional(),
    alias: text([1, 250], 'With `create`: another name of the key.', '^[A-Za-z0-9/_-]+$').optional(),
    description: text(8192, 'With `create`: what people say of it.').optional(),
    guard: text(
      [1, 250],
      'With `create`: the transit key in Vault that wraps it.',
      '^[A-Za-z0-9._-]+$',
    ).optional(),
    days: integer([7, 30], 'With `delete`: how long it waits. Default 30.').optional(),
    after: text(64, 'Goes on after this key: `next` of the page before.').optional(),
  },
  reply: {
    keys: list(
      ACCESS_KEYS_PER_PAGE_MAX,
      object({
        key_id: text(64, 'A UUID.'),
        arn: text(2048, 'As S3 tells it.'),
        account: text([12, 12], 'Twelve digits.'),
        alias: text(256, 'Another name, as `alias/NAME`; empty: none.'),
        description: text(8192, 'What people say of it.'),
        created: text(64, 'ISO 8601.'),
        state: oneOf(['enabled', 'disabled', 'deleting', 'deleted'], 'Whether it encrypts and decrypts.'),
        deletes: text(64, 'When it is gone for good, ISO 8601; empty: never.'),
        guard: text(
          250,
          'The transit key in Vault that wraps it; absent if the cluster key does.',
        ).optional(),
        rotations: integer(Number.MAX_SAFE_INTEGER, 'How often it got a new secret.'),
        erasure: object(
          {
            pending: list(16, text(1024), 'Where its secrets may still be; empty if the node found none.'),
            other_nats_servers: flag(
              'Some NATS servers are not part of a storage node, so no node checks their files.',
            ),
          },
          'For a deleted key: its erasure from the files of the node that answers. Ask every storage node.',
        ).optional(),
      }),
      'By id.',
    ),
    next: text(64, 'Where the next page begins; empty: this was the last.'),
  },
});

export const adminKmsUse = operation('AdminKmsUse', {
  about:
    'Counts what is encrypted under a key (SSE-KMS), and what would be lost with it. Looks at every record: in pages, whose numbers add up.',
  subject: 's3.admin.kmsuse',
  readOnly: true,
  errors: ['InvalidRequest', 'NotImplemented', 'ServiceUnavailable'],
  request: {
    key: text([1, 2048], 'Id, ARN or alias.'),
    account: text([12, 12], 'Whose key, where an alias names it: twelve digits.', '^[0-9]{12}$').optional(),
    after: text(4096, 'Goes on there: `next` of the page before.').optional(),
  },
  reply: {
    arn: text(2048, 'As S3 tells it.'),
    objects: integer(Number.MAX_SAFE_INTEGER, 'Current ones.'),
    bytes: integer(Number.MAX_SAFE_INTEGER, 'Bytes of them.'),
    versions: integer(Number.MAX_SAFE_INTEGER, 'Older versions.'),
    version_bytes: integer(Number.MAX_SAFE_INTEGER, 'Bytes of them.'),
    uploads: integer(Number.MAX_SAFE_INTEGER, 'Open uploads.'),
    buckets: list(
      KEY_BUCKETS_MAX,
      text([1, 255]),
      'Buckets whose default is the key: without it they take no objects. Only on the first page, and no more than these.',
    ),
    next: text(4096, 'Where the next page begins; empty: this was the last.'),
  },
});

export const adminListKeys = operation('AdminListKeys', {
  about: 'Says which access keys there are beside those of the configuration, without their secrets.',
  subject: 's3.admin.listkeys',
  readOnly: true,
  errors: ['ServiceUnavailable'],
  request: {
    access_key_id: text(128, 'Only this key, and its policy too.').optional(),
    after: text(128, 'Goes on after this key: `next` of the page before.').optional(),
  },
  reply: {
    keys: list(ACCESS_KEYS_PER_PAGE_MAX, object({ ...accessKey, policy: keyPolicy.optional() }), 'By id.'),
    next: text(128, 'Where the next page begins; empty: this was the last.'),
  },
});

export const adminLimitKey = operation('AdminLimitKey', {
  about: 'Changes what an access key may do, and until when. What is absent stays as it is.',
  subject: 's3.admin.limitkey',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: {
    access_key_id: accessKeyId,
    policy: keyPolicy.optional(),
    ...keyScope,
    expires: keyEnd.optional(),
  },
  reply: accessKey,
});

export const adminRevokeKey = operation('AdminRevokeKey', {
  about: 'Ends an access key for good: from now on every node refuses it.',
  subject: 's3.admin.revokekey',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: { access_key_id: accessKeyId },
  reply: accessKey,
});
