// The situations for calls that are too rare for a drawn fault to hit them. Each names the calls that fail, and
// makes the cluster send them. After a caller is renamed, `--coverage` reports that its `catch` block never ran.

import type { NamedCall } from './calls/call-faults.ts';
import { COMMANDS } from './commands.ts';
import { needing, type Action, type Context } from './context.ts';
import { requireRefusedStart, requireS3d, send, start, stop } from './damage/steps.ts';
import { withFileFaults } from './damage/tampering.ts';
import { RECOVERABLE } from './disasters.ts';
import { endOutages, loseShardDisk, LOSSES, LOSSES_OF_SHARDS } from './faults.ts';
import { SHAPES, type Shape } from './shapes.ts';
import { ACCOUNTS } from './workload/world.ts';

const COMMIT = 'MetadataLog.commitAll';
const REQUEST = 'BusConnection.request';
const USAGE_COUNTED_MS = 31_000;

const is = (name: string) => (shape: Shape) => shape === SHAPES[name];

export const RARE_FAILURES: Readonly<Record<string, Action<Promise<void>>>> = {
  'rare calls on metadata fail': needing(
    { fits: is('one-disk'), failingInSetUp: [[COMMIT, 'openVersion']] },
    async (context) => {
      const { clients } = context;
      await clients.do((workload) => workload.pause());
      await clients.do(({ rare }) => rare.putWithInvalidToken());
      await clients.do(({ rare }) => rare.raceWithPolicy());
      await context.operator.recovery.endHolds();
      await failing(context, [[COMMIT, '#expire']], () => clients.do(({ rare }) => rare.expireSnapshots()));
      await clients.do(({ rare }) => rare.storeLongBody()).then(context.readAll);
      await context.site.callFaults.failing([['NodeFile.close', 'FileCache.drop']], () => stop(context));
      await withFileFaults(context, [[/\/node-1$/, 'mkdir']], () =>
        requireRefusedStart(context, /cannot be created/),
      );
      await start(context);
      await context.untilQuiet();
      await failing(
        context,
        [['StreamAdmin.remove', 'clearWay']],
        RECOVERABLE['the stream is deleted and created again']!,
      );
    },
  ),
  'rare calls on disks fail': needing({ fits: is('four-disks') }, async (context) => {
    const { site, host, chance } = context;
    await failing(
      context,
      [
        ['ShardIndex.has', '#isKnown'],
        ['ShardMover.move', 'copy'],
      ],
      async () => {
        await send(context, 50, 'uploads', 'conditions');
        await site.time.sleep(2.5 * site.graceMs);
      },
    );
    await failing(
      context,
      [['ShardIndex.apply', '#recount']],
      LOSSES_OF_SHARDS['the shard index is corrupt']!,
    );
    await context.untilQuiet();
    await failing(context, [[COMMIT, '#afterLoss']], () => loseShardDisk(context, chance.pick(host.disks)));
  }),
  'a shard cannot move to its kind of disk': needing({ fits: is('four-disks-with-scratch') }, (context) =>
    failing(context, [['DiskSet.keep']], COMMANDS['class remove']!),
  ),
  'rare calls between nodes fail': needing(
    {
      fits: is('three-machines'),
      code: '2+1',
      stateCalls: 80,
      settings: { nats: { stream_messages: 30 } },
      limitChanges: ['SMALL_BODIES'],
      failingInSetUp: [
        [COMMIT, 'beginChange'],
        ['MetadataLog.extent', 'leaveMetadata'],
      ],
    },
    async (context) => {
      await failing(
        context,
        [
          ['NodeConnection.ready', 'put'],
          ['StoredShards.read', '#serveShort'],
          ['StoredShards.read', 'NodeShardClient.read'],
        ],
        () => context.clients.do(({ rare }) => rare.storeLongBody()).then(context.readAll),
      );
      await failing(context, [[REQUEST, '#fetchOnce']], () => {
        LOSSES['the view is lost']!(context);
        endOutages(context);
      });
    },
  ),
  'calls fail while many orphans are judged': needing(
    {
      fits: is('two-machines'),
      hasSmallLimits: false,
      limitChanges: ['FEW_ORPHANS'],
      settings: { orphans: { grace_seconds: 10, interval_seconds: 5 } },
    },
    async (context) => {
      await send(context, 40, 'conditions');
      await context.untilQuiet();
      await stop(context);
      // A rebuilt index has the deleted shards again.
      await requireS3d(context, 'rebuild-index');
      await failing(
        context,
        [
          ['RemotePeer.stat', 'keptElsewhere'],
          ['DiskSet.record', 'shardsOfLivingBlob'],
        ],
        async () => {
          await start(context);
          await context.untilQuiet();
        },
      );
    },
  ),
  'rare readers meet a corrupt view': needing(
    { fits: is('four-disks'), code: '2+1', limitChanges: ['SMALL_BODIES'] },
    async (context) => {
      const { site, clients } = context;
      const corruptIn = (callers: readonly string[], work: Action) =>
        failing(
          context,
          callers.map((caller) => ['RowGroups.groupKeyOf', caller]),
          work,
        );
      await clients.do((workload) => workload.allowInternalErrors());
      await corruptIn(['#step'], () => site.insist('rs', 'set', '2+2', '--wait'));
      await corruptIn(['peekRecord', 'isUnchanged'], () => clients.do(({ rare }) => rare.readSlowly()));
      await corruptIn(['#countRange'], async () => {
        await site.insist('bucket', 'quota', '--account', ACCOUNTS[0], '--size', '1T');
        await site.time.sleep(USAGE_COUNTED_MS);
      });
      await corruptIn(['groupBefore'], () => send(context, 50, 'new objects', 'uploads'));
      await corruptIn(['predecessorOf'], () => stop(context).then(() => start(context)));
    },
  ),
};

/** The calls may fail until the cluster is healthy again. */
function failing(context: Context, calls: readonly NamedCall[], work: Action): Promise<void> {
  return context.site.callFaults.failing(calls, async () => {
    await work(context);
    await context.clients.do((workload) => workload.pause());
    await context.operator.settle();
  });
}
