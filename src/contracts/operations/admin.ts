// Declares the admin operations for status, health, traffic and membership.

import { namedActions } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { SHARDS_MAX, TRAFFIC_SAMPLES_MAX } from '../../base/core/limits.ts';
import { capacityFields, classHealths, classStatuses } from '../class-status.ts';
import { diskStatus, mirrorsStatus, sealedConfigStatus } from '../disk-status.ts';
import { metadataPace, shardPeers } from '../pace-status.ts';
import { blockedPorts, unreachableNodes, unreachablePorts } from '../peer-ports.ts';
import { reencodingStatus } from '../reencoding-status.ts';
import { accessLogProblem, protectionStatus } from '../protection-status.ts';
import { counter, dictionary, flag, integer, list, number, object, oneOf, text } from '../shape.ts';
import { findings, machineChecks } from '../findings.ts';
import { deletionHolds } from '../deletion-holds.ts';

const replicationSummary = object(
  {
    state: text(64),
    oldest: text(64),
    failed_versions: counter('Versions that a destination refused.').optional(),
    excluded: dictionary(64, integer(Number.MAX_SAFE_INTEGER)).optional(),
    held_buckets: counter(
      'Buckets whose rules wait for the review of a recovery; absent if none does.',
    ).optional(),
  },
  'A recent summary of `s3.admin.replication`.',
);

const metadataServers = list(
  65_535,
  text(255),
  'Names of the NATS servers that hold a replica of the metadata.',
).optional();
const metadataNodes = list(
  65_535,
  integer([1, 65_535]),
  'The nodes that run those servers; empty with external NATS.',
).optional();

const lostObjects = counter(
  'Objects, versions and parts of the cluster that repair found to be lost; absent if it found none.',
).optional();
const unavailableObjects = counter(
  'Objects, versions and parts that repair found to be unreadable until a node or a disk returns; absent if it found none.',
).optional();

export const adminStatus = operation('AdminStatus', {
  kind: 'read',
  about: 'Returns the status of a node, with the field names that Spinifex expects. Every node replies.',
  subject: 's3.admin.status',
  everyNode: true,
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
    term: text(255, 'Always 0; present for Spinifex.'),
    commit_index: text(255, 'Last sequence of the metadata stream, decimal.'),
    applied_index: text(255, "Sequence up to which this node's view is complete, decimal."),
    is_leader: flag("This node's own server leads the metadata stream."),
    objects: counter('Objects in the view of this node.').optional(),
    buckets: counter('Buckets in the view of this node.').optional(),
    metadata_used_percent: integer(
      1000,
      'Metadata store usage against its nearest limit; at 100, new objects are rejected.',
    ).optional(),
    metadata_limit_reached: text(
      64,
      'The limit at which it refuses new objects: `disk`, `memory`, `server`, `account`, `stream` or `unknown`; absent if it accepts them.',
    ).optional(),
    version: text(255, 'Version of the software.').optional(),
    commit: text(64, 'Commit that it was built from; absent if unknown.').optional(),
    cluster_version_max: integer(65_535, 'Highest cluster version that it supports.').optional(),
    cluster_version: integer(65_535, 'The cluster version; absent if none is stored.').optional(),
    earlier_nodes: list(
      65_535,
      integer([1, 65_535]),
      'Nodes, with or without storage, that it has lately seen run an earlier release; absent if there are none.',
    ).optional(),
    native_core: text(
      64,
      '`loaded`, or why the native core is not: `disabled`, `missing`, `damaged` or `incompatible`.',
    ).optional(),
    native_core_problem: text(1024, 'The cause and the remedy; absent if the core is loaded.').optional(),
    ready: flag('The node can serve requests, as in `/-/readyz`.').optional(),
    not_ready: text(1024, 'Why the node is not ready, if so.').optional(),
    free_fraction: number([0, 1], 'Free fraction of the shard disk.').optional(),
    capacity_bytes: counter('Size of the file systems that hold its shards.').optional(),
    used_bytes: counter('Bytes of its shards, including deleted ones that await compaction.').optional(),
    free_bytes: counter('Free bytes of the file systems that hold its shards.').optional(),
    room_bytes: counter('Bytes of shards that its active disks take before they are full.').optional(),
    full_disks: counter('Its active disks that are full; absent if there are none.').optional(),
    disks: list(65_535, diskStatus, 'Its disks.').optional(),
    metadata_mirrors: mirrorsStatus.optional(),
    sealed_config: sealedConfigStatus.optional(),
    foreign_shards: flag('It keeps unreferenced shards that are older than the metadata stream.').optional(),
    certificate_expires: text(
      64,
      'Expiry of the S3 endpoint certificate, ISO 8601; absent without one.',
    ).optional(),
    data_shards: integer(SHARDS_MAX, 'K: shards that are needed to read an object written now.').optional(),
    parity_shards: integer(SHARDS_MAX, 'M: its parity shards.').optional(),
    code_choice: oneOf(
      ['operator', 'automatic', 'parity', 'unknown'],
      'Who chooses the erasure code. `parity`: the cluster, and an operator has accepted the cost of parity. `unknown`: a recovery has lost the choice. Absent in releases up to 0.9.0.',
    ).optional(),
    storage_classes: classStatuses.optional(),
    supports_reencoding: flag('It can read re-encoded objects; absent in earlier releases.').optional(),
    cluster_lease_ms: counter(
      'The duration of the read lease for all keys; absent if there is none.',
    ).optional(),
    full_copy_buckets: counter('Buckets that store some new objects as full copies.').optional(),
    reencoding: reencodingStatus.optional(),
    serves_small_requests: flag(
      'It has read or written at most 256 KiB for a request in the last 30 seconds; absent if it has not.',
    ).optional(),
    small_request_age_ms: counter('With `serves_small_requests`: the time since the last one.').optional(),
    rebuilds_shards: flag('It is rebuilding shards at this moment; absent if it is not.').optional(),
    metadata_replicas: integer(65_535, 'Configured replicas of the metadata stream.').optional(),
    metadata_replicas_following: integer(65_535, 'Replicas that are up to date.').optional(),
    metadata_replica_problem: text(
      1024,
      'Why its own NATS server does not count as a metadata member; absent if it does, or if it has none.',
    ).optional(),
    commit_problem: text(1024, 'Why its metadata commits fail; absent if they succeed.').optional(),
    repairs_owed: counter(
      'Pending repairs of this node; absent if the repair journal is unavailable.',
    ).optional(),
    caught_up: flag(
      'This node is known to have all its shards, and all metadata replicas are up to date. `s3.admin.health` answers for the cluster.',
    ).optional(),
    metadata_servers: metadataServers,
    metadata_nodes: metadataNodes,
    metadata_members: list(
      65_535,
      integer([1, 65_535], 'A node id.'),
      'Nodes that run an embedded NATS server, also those that are joining or leaving.',
    ).optional(),
    metadata_changing: flag(
      'A change of the metadata members is due or running; absent if none is.',
    ).optional(),
    metadata_pace: metadataPace.optional(),
    shard_peers: shardPeers.optional(),
    unreachable_ports: unreachablePorts.optional(),
    clock_problem: text(
      1024,
      'How wrong its clock is; absent unless the other machines show that it is.',
    ).optional(),
    duplicated: flag('Another process has started as this node while one was running.').optional(),
    deletion_holds: deletionHolds,
    machine_findings: machineChecks(
      'What would prevent its next start or endangers its data; absent if nothing does.',
    ).optional(),
    view_problem: text(1024, 'Why the node cannot read from its metadata view; absent if it can.').optional(),
    view_damaged: flag('Its view is corrupt or differs from another one; absent if it is sound.').optional(),
    pressure: text(1024, 'Why it refuses new requests with SlowDown; absent if it does not.').optional(),
    replication: replicationSummary.optional(),
    config_conflicts: list(
      100,
      text(1024),
      'Where the configuration of this node disagrees with the cluster, and pending restarts; absent if there are none.',
    ).optional(),
    vault_up: flag(
      'Whether it last found Vault reachable and unsealed; absent without `[vault]`.',
    ).optional(),
    vault_problem: text(1024, 'Why it cannot use Vault; absent if it can.').optional(),
    unreadable_kms_keys: list(
      10,
      text(64, 'The id of a key.'),
      'Up to ten enabled KMS keys with a secret that its cluster keys do not decrypt; absent if there are none.',
    ).optional(),
    shared_nats_up: flag(
      'Whether it serves S3 operations on a shared NATS system now; absent if it has none.',
    ).optional(),
    shared_nats_problem: text(
      1024,
      'Why it serves no or only some operations on the shared NATS system; absent if it serves all.',
    ).optional(),
    webhooks: counter('Webhooks in its metadata view; absent if there are none.').optional(),
    has_event_targets: flag('True if a bucket in its metadata view sends events.').optional(),
    ...protectionStatus,
    removes_accounts: flag('True if it takes part in the removal of Spinifex accounts.').optional(),
    node_status_problem: text(
      1024,
      "Why it cannot answer Spinifex's NodeStatus probe, and the remedy; absent if it can or need not.",
    ).optional(),
    ring_epoch: counter(
      'Epoch of the ring in its view; absent while the ring comes from the configuration.',
    ).optional(),
    shards_missing: counter('Shards that its repair sweep found missing and has not rebuilt yet.').optional(),
    shards_unchecked: text(
      1024,
      'Why more shards may be missing; absent once a sweep has checked all of them.',
    ).optional(),
    shards_unplaced: counter(
      'Shards of removed nodes that no node of the cluster is free to take, as of its last sweep.',
    ).optional(),
    lowest_parity: integer(
      SHARDS_MAX,
      'The fewest parity shards of any object that its last sweep saw, or that it writes now; absent before the first sweep.',
    ).optional(),
    disk_failures_tolerated: integer(
      SHARDS_MAX,
      'The disk failures that the least protected objects tolerate while no shard is missing; absent if its last sweep saw none.',
    ).optional(),
    node_failures_tolerated: integer(
      SHARDS_MAX,
      'The node failures that the least protected objects tolerate while no shard is missing. It is below `lowest_parity` if a node holds several shards of one.',
    ).optional(),
    write_failures_tolerated: counter(
      'Nodes that may be down while writes still reach the write floor.',
    ).optional(),
    shards_to_move: counter(
      'Shards of the whole cluster that await rebalancing, as of its last sweep.',
    ).optional(),
    shards_to_restore: counter(
      'Shards that await rebalancing and are on a removed node, or in a crowded failure domain or disk, as of its last sweep.',
    ).optional(),
    shards_to_spread: counter(
      'Shards that it has yet to take from a crowded failure domain or disk; absent if there are none.',
    ).optional(),
    shards_without_room: counter(
      'Missing or crowded shards that it could not store because a disk is full; absent if there are none.',
    ).optional(),
    lost_objects: lostObjects,
    unavailable_objects: unavailableObjects,
    critical_domains: list(
      65_535,
      text(255),
      'Failure domains whose loss makes some object unreadable, as of its last sweep.',
    ).optional(),
  },
});

export const adminHealth = operation('AdminHealth', {
  kind: 'read',
  about:
    'Reports how many more node failures the cluster tolerates right now, and why. Any node answers, after asking all the others.',
  subject: 's3.admin.health',
  errors: ['ServiceUnavailable'],
  request: {},
  reply: {
    state: oneOf(
      ['healthy', 'degraded', 'unknown', 'unavailable'],
      '`degraded`: a node, a shard or a metadata replica is missing, or a finding is critical. `unavailable`: requests may fail already; with `lost_objects`, repair cannot bring some objects back.',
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
      'Node failures that the cluster tolerates with all nodes up and nothing missing; absent while it is not known.',
    ).optional(),
    no_metadata_leader: flag('No node reaches a leader of the metadata; absent if one does.').optional(),
    unprotected_objects: flag('Some stored objects have no parity, although new ones get some.').optional(),
    lost_objects: lostObjects,
    unavailable_objects: unavailableObjects,
    shards_to_move: counter('Shards that await rebalancing; absent if there are none.').optional(),
    capacity: object(
      capacityFields,
      'Disk space; absent if no node reports it. With storage classes, the bytes of objects are those of STANDARD.',
    ).optional(),
    storage_classes: classHealths.optional(),
    unreachable_nodes: unreachableNodes.optional(),
    slow_nodes: list(
      65_535,
      integer([1, 65_535]),
      'Nodes with a slow disk or link, or a lagging replica, as `reasons` explains; absent if there are none.',
    ).optional(),
    blocked_ports: blockedPorts.optional(),
    summary: text(1024, 'Human-readable summary.'),
    findings: findings.optional(),
    reasons: list(100, text(2048), 'What is missing, what is not known yet, and what limits the layout.'),
    metadata_servers: metadataServers,
    metadata_nodes: metadataNodes,
  },
});

export const adminTraffic = operation('AdminTraffic', {
  kind: 'read',
  about:
    'Reports the requests of clients and the repairs of the whole cluster in the last hour. Any node answers, also for nodes that are down.',
  subject: 's3.admin.traffic',
  errors: ['ServiceUnavailable'],
  request: {},
  reply: {
    seconds: integer([1, 3600], 'Duration of each sample.'),
    until: text(64, 'End of the last sample, ISO 8601; empty if there is none.'),
    samples: list(
      TRAFFIC_SAMPLES_MAX,
      object({
        requests: counter('Completed requests.'),
        errors: counter('Requests that failed with 5xx.'),
        received_bytes: counter('Bytes of request bodies.'),
        sent_bytes: counter('Bytes of reply bodies.'),
        busy_ms: counter('Total duration of all requests.'),
        repaired_bytes: counter('Bytes of shards rebuilt or moved.'),
        failed_repairs: counter('Failed repair attempts, which are retried.'),
      }),
      'Consecutive samples, oldest first.',
    ),
  },
});

export const adminMembership = operation('AdminMembership', {
  kind: 'change',
  about:
    'Lists or changes the nodes that store shards. Every node replies on the general subject, so send a change to one node.',
  subject: 's3.admin.membership',
  everyNode: true,
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  actions: namedActions({
    add: 'change',
    set: 'change',
    drain: 'change',
    remove: 'change',
    accept: 'change',
  }),
  request: {
    action: oneOf(
      ['add', 'set', 'drain', 'remove', 'accept'],
      '`add`: a registered node starts to store shards, or stops draining. `set`: changes its weight or domain. `drain`: it takes no new shards, and its shards move to other nodes. `remove`: it leaves the cluster, and its id is never used again. `accept`: its id may rejoin with a new key. Absent: only report.',
    ).optional(),
    node: integer([1, 65_535], 'The node to change.').optional(),
    weight: number(
      [0.01, 64],
      'With `add` or `set`: share of the data relative to the others. Default: from its file.',
    ).optional(),
    auto_weight: flag('With `add` or `set`: the weight follows the capacity of the node.').optional(),
    domain: text([1, 255], 'With `add` or `set`: its failure domain. Default: from its file.').optional(),
    default_domain: flag('With `add` or `set`: its failure domain is its machine.').optional(),
    force: flag(
      'With `remove`: removes a permanently lost node that records still reference. Its shards are rebuilt. With `drain`: skips the checks of room and redundancy. Default false.',
    ).optional(),
    count: flag('Counts the shards of every node by scanning all records. Default false.').optional(),
  },
  reply: {
    epoch: counter('Current ring epoch.'),
    source: oneOf(
      ['configuration', 'metadata'],
      'Source of the ring; a ring in the metadata takes precedence.',
    ),
    changed: text(64, 'When it was last changed. ISO 8601; empty: never.'),
    cluster_id: text(64, 'Id of the cluster; absent while the configuration files describe it.').optional(),
    removed: list(65_535, integer([1, 65_535]), 'Ids of removed nodes.').optional(),
    nodes: list(
      65_535,
      object({
        node: integer([1, 65_535], 'Its id.'),
        state: oneOf(['active', 'draining', 'outside'], '`outside`: a member that takes no shards.'),
        weight: number([0, 9007199254740991], 'Share of the data relative to the others.'),
        domain: text(255, 'Failure domain; empty: the node is its own domain.'),
        since: counter('Epoch in which it joined.'),
        address: text(255, 'Address of its shard server; empty if it has not registered.'),
        auto_weight: flag('Its weight follows its capacity.').optional(),
        s3_port: integer([1, 65_535], 'Port of its S3 endpoint.').optional(),
        disks: counter('Its disks, as it last reported them.').optional(),
        capacity_bytes: counter('The total size of its disks.').optional(),
        shards: counter('Blobs with a shard on this node; only with `count`.').optional(),
      }),
      'In the order of their ids.',
    ),
    gateways: list(
      65_535,
      object({
        node: integer([1, 65_535], 'Its id.'),
        host: text(255, 'Its address.'),
        s3_port: integer([1, 65_535], 'Port of its S3 endpoint.').optional(),
        connected: flag('It has reported to the replying node in the last ten seconds.'),
        version: text(64, 'Its release; only while it is connected.').optional(),
        commit: text(64, 'The commit of that release.').optional(),
        config_conflicts: list(
          100,
          text(1024),
          'Where the configuration of the gateway disagrees with the cluster, and pending restarts.',
        ).optional(),
        access_log_problem: accessLogProblem,
      }),
      'The gateways without storage. Absent if there are none, or the files have `[[host]]` entries.',
    ).optional(),
  },
});
