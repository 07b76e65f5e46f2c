// The request that the tenant isolation test sends for each snapshot operation.

/** Each request names the owner's bucket, snapshot or schedule. `otherTenant` is what another account gets. */
export const SNAPSHOT_REQUESTS = {
  CreateSnapshot: { request: ({ Bucket }) => ({ Buckets: [Bucket] }), otherTenant: 'AccessDenied' },
  ListSnapshots: { request: ({ Snapshot }) => ({ Snapshot }), otherTenant: 'NoSuchSnapshot' },
  DeleteSnapshot: { request: ({ Snapshot }) => ({ Snapshot }), otherTenant: 'NoSuchSnapshot' },
  LockSnapshot: {
    request: ({ Snapshot }) => ({ Snapshot, LockedUntil: new Date(Date.now() + 3_600_000).toISOString() }),
    otherTenant: 'NoSuchSnapshot',
  },
  DiffSnapshots: {
    request: ({ Bucket, Snapshot }) => ({ BucketName: Bucket, From: Snapshot }),
    otherTenant: 'NoSuchSnapshot',
  },
  RestoreSnapshot: {
    request: ({ Bucket, Snapshot }) => ({ Bucket, Snapshot }),
    otherTenant: 'NoSuchSnapshot',
  },
  ForkBucket: {
    request: ({ Bucket, Snapshot }) => ({ Bucket: `${Bucket}-fork`, SourceBucket: Bucket, Snapshot }),
    otherTenant: 'NoSuchSnapshot',
  },
  PutSnapshotSchedule: { request: ({ Bucket }) => scheduleOf(Bucket), otherTenant: 'AccessDenied' },
  ListSnapshotSchedules: { request: () => ({}), otherTenant: 'ok' },
  DeleteSnapshotSchedule: {
    request: ({ Bucket }) => ({ Name: Bucket }),
    otherTenant: 'NoSuchSnapshotSchedule',
  },
};

export const scheduleOf = (Bucket) => ({
  Name: Bucket,
  Buckets: [Bucket],
  IntervalSeconds: 86_400,
  KeepCount: 1,
});
