// The fault points: the methods of the product whose single calls the simulation can fail or pause. Each one
// fails only with an error that it also has in production.

import type { ErrorCode } from '../../../../src/base/core/errors.ts';

export type Effect =
  | 'fails before its effect'
  | 'fails after its effect'
  | 'fails and takes effect later'
  | 'pauses before its effect'
  | 'pauses after its effect';

export interface FaultPoint {
  /** The file below src/ that declares the class. */
  readonly path: string;
  readonly className: string;
  /** Each returns a promise, or may do so, unless the point `isSynchronous`. */
  readonly methods: readonly string[];
  /** What a seed may draw. Empty: only a situation that names the call makes it fail. */
  readonly effects: readonly Effect[];
  readonly codes: readonly ErrorCode[];
  /** An expression in the scope of that file, which turns `error` into what the methods report. */
  readonly reportedAs?: string;
  readonly isSynchronous?: true;
  /** How long a failure takes, for the arguments of a call. Absent: almost no time. */
  readonly timeoutMs?: (...args: never[]) => number;
}

const FAILS: readonly Effect[] = ['fails before its effect', 'fails after its effect'];
const PAUSES: readonly Effect[] = ['pauses before its effect', 'pauses after its effect'];
const ANY = [...FAILS, ...PAUSES];
/** For a call whose result the caller has to close. */
const KEEPS_RESULT: readonly Effect[] = ['fails before its effect', ...PAUSES];

const LOG = {
  path: 'metadata/log/metadata-log.ts',
  className: 'MetadataLog',
  codes: ['metadata-unavailable'],
  effects: ANY,
} as const;
const DISKS = {
  path: 'storage/disks/disk-set.ts',
  className: 'DiskSet',
  codes: ['store-failed', 'overloaded'],
  effects: ANY,
} as const;
/** These calls have deadlines. They take effect late if the call on the other node's disks pauses. */
const PEER = {
  path: 'storage/shards/client/remote-peer.ts',
  className: 'RemotePeer',
  codes: ['peer-unreachable', 'peer-stalled'],
  effects: FAILS,
} as const;

function undrawn(path: string, className: string, method: string, code: ErrorCode): FaultPoint {
  return { path, className, methods: [method], codes: [code], effects: [] };
}

export const FAULT_POINTS: Readonly<Record<string, FaultPoint>> = {
  commit: { ...LOG, methods: ['commitAll'] },
  barrier: { ...LOG, methods: ['mark', 'probe', 'revokeGuards'] },
  'metadata read': { ...LOG, methods: ['extent', 'readCurrent', 'last', 'next'] },
  'view transaction': {
    path: 'metadata/view/view.ts',
    className: 'View',
    methods: ['apply'],
    codes: ['store-failed'],
    effects: ['fails before its effect'],
  },
  'stream management': {
    path: 'net/bus/jetstream/stream-admin.ts',
    className: 'StreamAdmin',
    methods: [
      'state',
      'forget',
      'resize',
      'shrink',
      'moveTo',
      'remove',
      'truncate',
      'subjects',
      'accountStorage',
      'recordCompleteFrom',
      'recordClusterVersion',
    ],
    codes: ['metadata-unavailable'],
    effects: FAILS,
  },
  // Every append to a stream, and every question to a peer over NATS.
  'NATS request': {
    path: 'net/bus/connection.ts',
    className: 'BusConnection',
    methods: ['request'],
    codes: ['peer-stalled'],
    effects: [...FAILS, 'fails and takes effect later'],
    timeoutMs: (_subject: string, _payload: unknown, { timeout }: { timeout: number }) => timeout,
  },
  'operation of a peer': {
    path: 'net/client/client.ts',
    className: 'Client',
    methods: ['call'],
    codes: ['peer-unreachable'],
    reportedAs: 's3ErrorOf(error)',
    effects: ['fails before its effect'],
  },
  'remote write': { ...PEER, methods: ['putSmall'] },
  'remote read': { ...PEER, methods: ['read', 'stat', 'describe', 'query'] },
  'remote deletion': { ...PEER, methods: ['keep', 'remove'] },
  'start of a transfer': { ...PEER, methods: ['put', 'get'], effects: ['fails before its effect'] },
  transfer: {
    path: 'storage/shards/exchange.ts',
    className: 'Exchange',
    methods: ['send', 'finish', 'take', 'portion'],
    codes: ['stream-aborted'],
    effects: FAILS,
  },
  'opening of a shard': { ...DISKS, methods: ['append', 'read'], effects: KEEPS_RESULT },
  'small write': { ...DISKS, methods: ['putSmall'] },
  'streamed write': {
    ...DISKS,
    path: 'storage/disks/guarded-transfers.ts',
    className: 'GuardedWriter',
    methods: ['write', 'commit'],
  },
  read: { ...DISKS, methods: ['readShort', 'stat', 'record', 'verify', 'keys', 'list'] },
  deletion: { ...DISKS, methods: ['keep', 'delete'] },
  connection: undrawn(
    'storage/shards/client/node-connection.ts',
    'NodeConnection',
    'ready',
    'peer-unreachable',
  ),
  compaction: undrawn('storage/segments/compaction/shard-mover.ts', 'ShardMover', 'move', 'store-full'),
  'closing of a file': undrawn('base/platform/files.ts', 'NodeFile', 'close', 'store-failed'),
  'index transaction': undrawn(
    'storage/segments/index/shard-index.ts',
    'ShardIndex',
    'apply',
    'store-failed',
  ),
  'index lookup': {
    ...undrawn('storage/segments/index/shard-index.ts', 'ShardIndex', 'has', 'store-failed'),
    isSynchronous: true,
  },
  'short read': {
    ...undrawn('storage/stored-shards.ts', 'StoredShards', 'read', 'store-closed'),
    isSynchronous: true,
  },
  'read of the view': {
    ...undrawn('metadata/rows/row-groups.ts', 'RowGroups', 'groupKeyOf', 'metadata-corrupt'),
    reportedAs: 'brokenChain()',
    isSynchronous: true,
  },
};
