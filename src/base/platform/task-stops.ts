// Says for every background task how it can stop, and which finding shows that. `Task` accepts no other name,
// so a new task does not compile until it has an entry. src/node/feature-stops.ts does the same for features.

/** By the code of a finding, the stop that it shows. A text instead says why no finding is needed. */
export type Stops = Readonly<Record<string, string>> | string;

/** For a step that throws its failures, or passes them to `noteFailure`. */
const FAILED_STEPS = {
  'task-failed': 'A step throws, and the task has no handler for that.',
  'task-failing': 'Every step fails for an hour.',
} as const;

const ONLY_MEASURES = 'It only measures, and no data depends on the result.';
const ONLY_SPEED = 'Without it, requests are only slower.';
const ONLY_TIDIES = 'It only removes small records that have no effect any more.';
const PART_OF_START = 'It acts only while the node is not ready, which has its own findings.';
const LEASE = 'Another node takes the lease, and the findings of the work itself show if none does.';

export const TASK_STOPS = {
  // Shards and disks
  'the sweep for lost shards': {
    ...FAILED_STEPS,
    'repair-failing': 'Shards cannot be rebuilt.',
    'task-disabled': 'A setting disables it.',
  },
  'scheduling repair sweeps': FAILED_STEPS,
  'repairing from the journal': FAILED_STEPS,
  'the count of lost objects': FAILED_STEPS,
  'searching for objects without their KMS secret': FAILED_STEPS,
  scrubbing: {
    ...FAILED_STEPS,
    'scrub-overdue': 'A pass does not end.',
    'task-disabled': 'A setting disables it.',
  },
  'the search for orphans': { ...FAILED_STEPS, 'task-disabled': 'A setting disables it.' },
  'the lifecycle pass': {
    ...FAILED_STEPS,
    'deletions-held': 'The clock or the metadata is in doubt.',
    'expiry-awaits-replication': 'Another site lacks the expired versions.',
    'task-disabled': 'A setting disables it.',
  },
  'reclaiming replaced shards': FAILED_STEPS,
  compaction: FAILED_STEPS,
  're-encoding': { 'reencoding-stalled': 'Objects cannot get their new code or class.' },
  'setting the first erasure code': { 'parity-not-set': 'The code is not set.' },
  'moving shards between disks': { 'drain-stalled': 'The shards of a disk have nowhere to go.' },
  'watching a disk': { ...FAILED_STEPS, 'disk-failed': 'The disk does not answer.' },
  'making the space reserve': { 'disk-nearly-full': 'The disk has no room for the reserve.' },
  'measuring the disks': ONLY_MEASURES,
  'measuring the shard store': ONLY_MEASURES,
  'measuring the reclaim queue': ONLY_MEASURES,

  // Metadata
  'the metadata backup': {
    'backup-failing': 'A backup cannot be written.',
    'task-disabled': 'A setting disables it.',
  },
  'keeping the metadata on the disks': { ...FAILED_STEPS, 'mirror-failed': 'A mirror cannot be written.' },
  'checking the metadata view': FAILED_STEPS,
  'comparing the metadata views': FAILED_STEPS,
  'replacing a damaged metadata view': { 'view-damaged': 'No sound view can be had.' },
  'reserving space for the metadata view': FAILED_STEPS,
  'measuring the space for metadata': FAILED_STEPS,
  'keeping the metadata history complete': FAILED_STEPS,
  'truncating the metadata stream': FAILED_STEPS,
  'keeping the cluster version of the stream': FAILED_STEPS,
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
  'checking the NATS store': FAILED_STEPS,
  'checking the metadata': FAILED_STEPS,
  'checking the NATS routes': FAILED_STEPS,
  'checking for blocked NATS routes': { 'port-blocked': 'A route stays blocked.' },
  'checking the link to the cluster': FAILED_STEPS,
  'restarting the components': FAILED_STEPS,
  'asking for the cluster record': PART_OF_START,
  'calling on the first node': PART_OF_START,
  'following the metadata members': FAILED_STEPS,
  'coordinating the metadata members': FAILED_STEPS,
  'removing the servers of former metadata members': FAILED_STEPS,
  'following the address': FAILED_STEPS,
  'reporting to the storage nodes': { 'node-down': 'No report of the gateway arrives.' },
  'probing the ports of other nodes': FAILED_STEPS,
  'looking for another process of this node': FAILED_STEPS,
  'keeping the trusted time': {
    'clock-wrong': 'The clocks differ.',
    'deletions-held': 'The time is in doubt.',
  },
  'renewing the certificate': {
    'certificate-expiring': 'No new certificate is issued or loaded.',
    'certificate-unusable': 'The new files do not belong together.',
  },
  'checking the machine': FAILED_STEPS,
  'monitoring the health of the cluster': FAILED_STEPS,
  'reporting held deletions': FAILED_STEPS,
  'removing old join tokens': ONLY_TIDIES,
  'serving the shared NATS system': { 'shared-nats-unavailable': 'The system refuses the node, or is down.' },

  // Features
  'running snapshot schedules': { 'schedule-failing': 'A run fails, or no node makes it.' },
  'releasing the space of deleted snapshots': FAILED_STEPS,
  'delivering bucket logs': { 'bucket-log-failing': 'A target is gone, or refuses the log.' },
  replication: { ...FAILED_STEPS, 'replication-behind': 'Versions are not sent.' },
  'reading the replication rules': FAILED_STEPS,
  'counting the versions to replicate': FAILED_STEPS,
  'publishing events': { ...FAILED_STEPS, 'events-behind': 'It is stuck or too slow.' },
  'renewing the lease of the event publisher': LEASE,
  'holding the webhook lease': FAILED_STEPS,
  'renewing the lease of the webhook dispatcher': LEASE,
  'delivering to webhooks': { ...FAILED_STEPS, 'webhook-behind': 'Events are not delivered.' },
  'updating the webhook backlogs': FAILED_STEPS,
  'checking Vault': { 'vault-unavailable': 'Vault is down or sealed.' },
  'renewing the Vault token': { 'vault-unavailable': 'The token ends.' },
  'copying KMS keys': FAILED_STEPS,
  'deleting KMS keys that are due': FAILED_STEPS,
  'erasing deleted KMS keys': FAILED_STEPS,
  'checking the connected NATS logins': FAILED_STEPS,
  'removing old session revocations': ONLY_TIDIES,
  'storing the uses of access keys': 'It only records when a key was last used.',
  'sharing the state of a recovery': FAILED_STEPS,
  'sharing the holds of disks': FAILED_STEPS,
  'opening the NodeStatus port': { 'spinifex-probe': 'The port stays taken.' },
  'exchanging traffic samples': ONLY_MEASURES,
} as const satisfies Readonly<Record<string, Stops>>;

export type TaskName = keyof typeof TASK_STOPS;

export function reportsFailingSteps(name: TaskName): boolean {
  const stops: Stops = TASK_STOPS[name];
  return typeof stops === 'object' && 'task-failing' in stops;
}
