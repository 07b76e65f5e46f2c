// The `catch` blocks that the simulation cannot reach, by the reason.

export const UNREACHABLE: Readonly<Record<string, readonly string[]>> = {
  'The nodes run without tracing.': ['storage/shards/client/traced-shard-client.ts untilEnd'],
  'They need a view that an earlier release has written.': ['metadata/view/legacy-view.ts copyRecord'],
  'The nodes are set up by `init` and `join`, which configure no `data_dir` of a blob node.': [
    'cluster/disks/start-disks.ts startDisks',
  ],
  'It needs a wrong KMS secret for an object whose key was wrapped again.': [
    'objects/customer-key.ts unwrap',
  ],
  'The clients use no session credentials.': ['features/snapshots/schedules.ts putSchedule'],
  'No node sends a malformed request, and connections do not change bytes.': [
    'storage/shard-server.ts shortRequestOf',
  ],
  'Only a failed assertion or allocation throws there.': ['objects/read/short-read.ts #await'],
  'SIGTERM follows the read of /proc in one event, and SIGKILL goes only to a server that hangs.': [
    'storage/data-directory/process-record.ts signalProcess',
  ],
  'They need metadata that passes its checksum but does not decode, which no node writes.': [
    'metadata/blobs/blob-references.ts queuedBlob',
    'metadata/blobs/reclaim-queue.ts #readable',
    'metadata/blobs/repair-journal.ts next',
    'metadata/records/record-codec.ts parse',
    'metadata/rows/stored-row.ts allRecordsOf',
    'metadata/view/decoded-rows.ts take',
    'metadata/view/snapshot-catalog.ts take',
    'metadata/view/view-batch.ts versionIdOf',
  ],
  'They need a row of a sidecar that passes its checks but does not decode, which no node writes.': [
    'cluster/node-recovery/shard-metadata.ts nodesNamedByShards',
    'objects/recovery/embedded-record-table.ts #addSeal',
    'objects/write/embedded-record.ts allowsAnyDisk',
    'objects/write/embedded-record.ts decodeEmbeddedRecord',
    'storage/segments/format/sidecar-row.ts decodeRow',
  ],
};
