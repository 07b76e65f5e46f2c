// Says for every background task how it can stop, and which finding shows that. `Task` accepts no other name,
// so a new task does not compile until it has an entry. src/node/feature-stops.ts does the same for features.

/** By the code of a finding, the stop that it shows. A text instead says why no finding is needed. */
export type Stops = Readonly<Record<string, string>> | string;

/** For a task without `onFailure` whose steps throw their failures. */
const THROWS = { 'task-failed': 'A step throws.' } as const;
/**
 * For a task with `onFailure`, or whose steps call `noteFailure`. A step that catches an error without that
 * call, or only waits for a later attempt, counts as a success and starts the hour again.
 */
const RETRIES = { 'task-failing': 'Every step fails for an hour.' } as const;
const THROWS_OR_RETRIES = { ...THROWS, ...RETRIES } as const;

const ONLY_MEASURES = 'It only measures, and no data depends on the result.';
const ONLY_SPEED = 'Without it, requests are only slower.';
const ONLY_TIDIES = 'It only removes small records that have no effect any more.';
const PART_OF_START = 'It acts only while the node is not ready, which has its own findings.';
const LEASE = 'Another node takes the lease, and the findings of the work itself show if none does.';

export const TASK_STOPS = {
  // Shards and disks
  'the sweep for lost shards': {
    ...RETRIES,
    'repair-failing': 'Shards cannot be rebuilt.',
    'task-disabled': 'A setting disables it.',
  },
  'scheduling repair sweeps': THROWS,
  'repairing from the journal': { ...RETRIES, 'repair-failing': 'Shards cannot be rebuilt.' },
  'the count of lost objects': RETRIES,
  'announcing missing shards': RETRIES,
  'searching for objects without their KMS secret': RETRIES,
  scrubbing: {
    ...RETRIES,
    'scrub-overdue': 'A pass does not end.',
    'task-disabled': 'A setting disables it.',
  },
  'the search for orphans': { ...RETRIES, 'task-disabled': 'A setting disables it.' },
  'the lifecycle pass': {
    'task-failing':
      'No pass can read the buckets or take the lease. A key that fails waits for the next day.',
    'deletions-held': 'The clock or the metadata is in doubt.',
    'expiry-awaits-replication': 'Another site lacks the expired versions.',
    'task-disabled': 'A setting disables it.',
  },
  'reclaiming replaced shards': RETRIES,
  compaction: RETRIES,
  're-encoding': { 'reencoding-stalled': 'Objects cannot get their new code or class.' },
  'choosing the erasure code': { ...RETRIES, 'parity-not-set': 'Parity would cost too much.' },
  'moving shards between disks': { 'drain-stalled': 'The shards of a disk have nowhere to go.' },
  'watching a disk': { ...THROWS, 'disk-failed': 'The disk does not answer.' },
  'making the space reserve': { 'disk-nearly-full': 'The disk has no room for the reserve.' },
  'measuring the disks': ONLY_MEASURES,
  'measuring the shard store': ONLY_MEASURES,
  'measuring the reclaim queue': ONLY_MEASURES,

  // Metadata
  'the metadata backup': {
    ...RETRIES,
    'backup-failing': 'A backup cannot be written.',
    'task-disabled': 'A setting disables it.',
  },
  'sealing the configuration': { ...THROWS, 'keys-not-sealed': 'A copy cannot be written.' },
  'keeping the metadata on the disks': {
    ...THROWS_OR_RETRIES,
    'mirror-failed': 'A mirror cannot be written.',
  },
  'checking the metadata view': THROWS,
  'comparing the metadata views': THROWS_OR_RETRIES,
  'replacing a damaged metadata view': { 'view-damaged': 'No sound view can be had.' },
  'reserving space for the metadata view': RETRIES,
  'measuring the space for metadata': THROWS_OR_RETRIES,
  'keeping the metadata history complete': {
    'schedule-failing': 'The stream keeps its limit, so every request for a snapshot gets that error.',
  },
  'truncating the metadata stream': RETRIES,
  'keeping the cluster version of the stream': THROWS_OR_RETRIES,
  'probing metadata commits': 'Its failure makes the verdict "unavailable".',
  'watching the metadata replica': { 'replica-stopped': 'The replica stores nothing.' },
  'keeping stream replicas': 'The verdict counts the replicas of the metadata itself.',
  'keeping stream leaders together': ONLY_SPEED,
  'fitting the streams to the disk': { 'metadata-nearly-full': 'The streams outgrow their limits.' },
  'comparing the metadata pace': ONLY_MEASURES,
  'measuring the lag of metadata replicas': ONLY_MEASURES,
  'publishing the usage': ONLY_MEASURES,

  // The node and its cluster
  'watching nats-server': { 'node-down': 'The server does not start again.' },
  'watching JetStream': { 'replica-stopped': 'JetStream does not start again.' },
  'checking the NATS store': THROWS,
  'checking the metadata': { 'shared-nats-unavailable': 'The node cannot reach the metadata.' },
  'checking the NATS routes': RETRIES,
  'checking for blocked NATS routes': { 'port-blocked': 'A route stays blocked.' },
  'checking the link to the cluster': THROWS,
  'restarting the components': RETRIES,
  'asking for the cluster record': PART_OF_START,
  'calling on the first node': PART_OF_START,
  'following the metadata members': RETRIES,
  'coordinating the metadata members': RETRIES,
  'removing the servers of former metadata members': 'No change of the members waits for it.',
  'deleting the store of the single NATS server': 'Nothing waits for it, and `kms list` names the store.',
  'following the address': RETRIES,
  'reporting to the storage nodes': { 'node-down': 'No report of the gateway arrives.' },
  'probing the ports of other nodes':
    'Every request for the status of the node starts the probes that are due, too.',
  'looking for another process of this node': THROWS,
  'keeping the trusted time': {
    'clock-wrong': 'The clocks differ.',
    'deletions-held': 'The time is in doubt.',
  },
  'renewing the certificate': {
    'certificate-expiring': 'No new certificate is issued or loaded.',
    'certificate-unusable': 'The new files do not belong together.',
  },
  'checking the machine': RETRIES,
  'monitoring the health of the cluster': THROWS,
  'reporting held deletions': THROWS,
  'removing old join tokens': ONLY_TIDIES,
  'serving the shared NATS system': { 'shared-nats-unavailable': 'The system refuses the node, or is down.' },

  // Features
  'running snapshot schedules': { 'schedule-failing': 'A run fails, or no node makes it.' },
  'releasing the space of deleted snapshots': RETRIES,
  'delivering bucket logs': { 'bucket-log-failing': 'A target is gone, or refuses the log.' },
  replication: { ...RETRIES, 'replication-behind': 'Versions are not sent.' },
  'reading the replication rules': RETRIES,
  'counting the versions to replicate':
    'Until it has counted every record, the gauges of replication show a waiting version.',
  'publishing events': { ...RETRIES, 'events-behind': 'It is stuck or too slow.' },
  'renewing the lease of the event publisher': LEASE,
  'holding the webhook lease': RETRIES,
  'renewing the lease of the webhook dispatcher': LEASE,
  'delivering to webhooks': { ...RETRIES, 'webhook-behind': 'Events are not delivered.' },
  'updating the webhook backlogs': RETRIES,
  'checking Vault': { 'vault-unavailable': 'Vault is down or sealed.' },
  'renewing the Vault token': { 'vault-unavailable': 'The token ends.' },
  'copying KMS keys': THROWS_OR_RETRIES,
  'deleting KMS keys that are due': THROWS_OR_RETRIES,
  'erasing deleted KMS keys': THROWS_OR_RETRIES,
  'checking the connected NATS logins': RETRIES,
  'removing old session revocations': ONLY_TIDIES,
  'storing the uses of access keys': 'It only records when a key was last used.',
  'sharing the state of a recovery': RETRIES,
  'sharing the holds of disks': RETRIES,
  'opening the NodeStatus port': { 'spinifex-probe': 'The port stays taken.' },
  'exchanging traffic samples': ONLY_MEASURES,
} as const satisfies Readonly<Record<string, Stops>>;

export type TaskName = keyof typeof TASK_STOPS;

export function reportsFailingSteps(name: TaskName): boolean {
  const stops: Stops = TASK_STOPS[name];
  return typeof stops === 'object' && 'task-failing' in stops;
}
