// Declares the fields of each report that a support bundle may contain.
//
// A field that is not named here is left out. Add one only if it can never hold a secret, not even inside a
// URL or an error message.

import { fields, urlOrigin, type Filter } from './declared-fields.ts';

const NODE_STATUS = fields(
  `node_id state leader leader_addr term commit_index applied_index is_leader objects buckets
  metadata_used_percent version commit cluster_version_max cluster_version earlier_nodes
  native_core native_core_problem ready not_ready free_fraction capacity_bytes used_bytes
  metadata_limit_reached full_disks free_bytes room_bytes foreign_shards certificate_expires data_shards parity_shards
  code_choice supports_reencoding cluster_lease_ms full_copy_buckets serves_small_requests metadata_replicas
  small_request_age_ms rebuilds_shards clock_problem duplicated view_damaged pressure
  metadata_replicas_following metadata_replica_problem commit_problem repairs_owed caught_up
  metadata_servers metadata_nodes metadata_members metadata_changing view_problem config_conflicts
  vault_up vault_problem shared_nats_up shared_nats_problem webhooks has_event_targets removes_accounts
  node_status_problem ring_epoch shards_missing shards_unchecked shards_unplaced lowest_parity
  node_failures_tolerated write_failures_tolerated shards_to_move shards_to_restore disk_failures_tolerated
  shards_to_spread shards_without_room lost_objects unavailable_objects critical_domains
  unreadable_kms_keys access_log_problem`,
  {
    failing_bucket_logs: fields('count bucket target reason'),
    failing_schedules: fields('count owner name reason'),
    disks: fields(`disk path state kind problem held capacity_bytes used_bytes free_bytes shards live_bytes
  waiting_bytes waiting_seconds dead_bytes due_bytes due_seconds stuck_bytes reserved_bytes shortfall_bytes file_system
  near_full_bytes refusal
  room_bytes sync_ms`),
    machine_findings: fields('check result detail remedy code severity'),
    deletion_holds: fields('cause steps only_delays summary reason remedy'),
    replication: fields('state oldest failed_versions held_buckets'),
    metadata_mirrors: fields('state disks separate problem'),
    sealed_config: fields('disks separate writing problem'),
    storage_classes:
      fields(`name disk_kind data_shards parity_shards write_floor overflow pending capacity_bytes used_bytes
  free_bytes room_bytes active_disks full_disks lowest_parity node_failures_tolerated
  write_failures_tolerated`),
    reencoding: fields('state remaining_objects remaining_bytes eta_seconds problem', {
      classes: fields(`storage_class state remaining_objects remaining_bytes underprotected_objects
  node_failures_tolerated problem`),
    }),
    metadata_pace: fields('sync_ms peer_sync_ms slow_disk replica_lag_ms'),
    shard_peers: fields('node send_bytes_per_second send_waiting_percent receive_bytes_per_second too_slow'),
    unreachable_ports: fields('node service host port protocol cause confirmed'),
  },
);

const CAPACITY = fields(`raw_bytes usable_bytes usable_full_copy_bytes used_bytes free_bytes available_bytes
  unusable_bytes nodes_reporting`);

const HEALTH = fields(
  `state caught_up failures_tolerated failures_tolerated_max unprotected_objects lost_objects
  unavailable_objects shards_to_move unreachable_nodes summary reasons metadata_servers
  metadata_nodes no_metadata_leader slow_nodes`,
  {
    findings: fields('code severity nodes message remedy'),
    capacity: CAPACITY,
    storage_classes: fields(
      `name disk_kind data_shards parity_shards write_floor overflow pending state
  underprotected_objects shares_disks_with failures_tolerated failures_tolerated_max
  write_failures_tolerated`,
      { capacity: CAPACITY },
    ),
    blocked_ports: fields('from to service host port protocol cause'),
  },
);

const WEBHOOK = fields(
  `name arn accounts secrets has_bearer_token has_ca backlog dropped oldest_event last_delivery
  failure held last_drop last_drop_reason`,
  { url: urlOrigin, by_account: fields('account backlog dropped') },
);

const ACCOUNT_REMOVALS = fields('omitted', {
  buckets: fields('account bucket legal_holds retained retained_until first_key complete'),
  snapshots: fields('account number name locked_until'),
});

/** What `predastore status` makes its text and its JSON from. */
export const STATUS = fields('natsProblem hasConfig', {
  nodes: fields('id ready condition host endpoint role unseen pid freeFraction', {
    status: NODE_STATUS,
    gateway: fields('version commit config_conflicts access_log_problem'),
  }),
  health: HEALTH,
  membership: fields('', { nodes: fields('node state domain') }),
  webhooks: orProblem(WEBHOOK),
  removals: orProblem(ACCOUNT_REMOVALS),
});

/** `predastore doctor --json` */
export const DOCTOR = fields('', { checks: fields('node check result detail remedy code severity') });

/** `predastore tasks --json` */
export const TASKS = fields('', {
  nodes: fields('node problem', {
    tasks: fields('name state runs failures failing_seconds progress', { last_error: fields('time reason') }),
    queue: fields('limit_bytes_per_second', {
      work: fields(
        `kind priority running waiting limited_by obstacle moved_bytes remaining_shards remaining_objects
        remaining_bytes eta_seconds`,
      ),
    }),
  }),
});

/** `predastore upgrade status --json` */
export const VERSIONS = fields('state cluster_version summary next_step earlier_nodes_without_storage', {
  nodes: fields('node answers version commit cluster_version_max'),
});

/** `predastore metadata list --json` */
export const METADATA = fields('epoch automatic waiting', {
  members: fields('node server address domain role running replica'),
  change: fields('adding removing since'),
});

/** A text in place of a reply says why the reply is missing. */
function orProblem(filter: Filter): Filter {
  return (value) => (typeof value === 'string' ? value : filter(value));
}
