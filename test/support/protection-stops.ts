// Says where each finding of src/node/feature-stops.ts and src/base/platform/task-stops.ts is tested.

/** test/cluster/host/stopped-protections.test.ts causes these on one real node, in this order. */
export const STOPS_ON_ONE_NODE = [
  'schedule-failing',
  'access-log-failing',
  'bucket-log-failing',
  'backup-failing',
  'replication-paused',
  'webhook-unusable',
  'events-lost',
  'vault-unavailable',
  'certificate-unusable',
  'scrub-overdue',
];

/**
 * Why that table lacks the others. test/unit/cluster/health/findings.test.ts shows each of them, but from
 * scripted reports of the nodes, so it does not prove that the stop leads to such a report.
 */
export const OTHER_STOPS = {
  'It is advice, which fails no check.': ['task-disabled', 'drain-stalled'],
  'It appears only after minutes or hours.': [
    'events-behind',
    'task-failing',
    'replication-behind',
    'webhook-behind',
  ],
  'It needs a bug, or a failing system call.': ['task-failed', 'view-damaged', 'replica-stopped'],
  'It needs several nodes.': ['node-down', 'port-blocked', 'clock-wrong', 'repair-failing', 'parity-not-set'],
  'It needs several or small disks.': [
    ...['disk-failed', 'disk-nearly-full', 'mirror-failed', 'metadata-nearly-full', 'keys-not-sealed'],
    ...['class-lacks-disks', 'class-full', 'reencoding-stalled'],
  ],
  'It needs a recovery.': ['deletions-held', 'replication-held', 'webhook-held', 'kms-key-unreadable'],
  'It needs a second site.': ['replication-failed', 'replication-excluded', 'expiry-awaits-replication'],
  'It needs another server.': ['shared-nats-unavailable', 'spinifex-probe'],
  'It needs a certificate that the node did not issue.': ['certificate-expiring'],
};
