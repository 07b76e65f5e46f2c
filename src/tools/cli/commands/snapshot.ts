// `predastore snapshot` creates, lists, deletes, locks and compares snapshots. snapshot-schedules.ts has the
// subcommands for schedules.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { counted } from '../../../base/core/amounts.ts';
import { outputDelivered } from '../../../base/platform/exit.ts';
import type { SNAPSHOT } from '../declarations/snapshot.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, report, reportEvent } from '../command.ts';
import { onOneLine, parseLocation } from '../store/location.ts';
import { printMessage } from '../terminal.ts';
import { nameIn, PERIODS, scopeIn } from './snapshot-arguments.ts';
import { withSnapshotCalls } from './snapshot-calls.ts';
import { restore } from './snapshot-restore.ts';
import { schedule, schedules, unschedule } from './snapshot-schedules.ts';
import { pagesOf } from './tenant-calls.ts';
import { periodIn } from '../values/periods.ts';
import { timeIn, timeWords } from '../values/times.ts';

type SnapshotInput = Input<typeof SNAPSHOT>;
type Snapshot = ReplyOf<'CreateSnapshot'>;

const SUBCOMMANDS = { list, add: create, remove, lock, diff, restore, schedule, schedules, unschedule };
const MARKS = { Added: '+', Modified: 'M', Deleted: '-' } as const;

export function snapshot(input: SnapshotInput): Promise<number> {
  return SUBCOMMANDS[input.subcommand](input);
}

function create(input: SnapshotInput): Promise<number> {
  const { flags } = input;
  const request = {
    ...scopeIn(flags),
    ...(flags.name !== undefined && { Name: nameIn(flags.name) }),
    ...(flags.lock !== undefined && { LockedUntil: timeAfter(periodIn('--lock', flags.lock, PERIODS)) }),
  };
  return withSnapshotCalls(input, async (ask) => {
    const created = await ask('CreateSnapshot', request);
    const { LockedUntil: end } = created;
    report(flags, created, [
      ...linesOf(created),
      ...(end === undefined ? [] : [`The lock ends on ${timeWords(end)}.`]),
    ]);
    return EXIT.ok;
  });
}

function list(input: SnapshotInput): Promise<number> {
  const [bucket, ...others] = input.flags.bucket ?? [];
  if (others.length > 0) throw misuse('snapshot list takes one --bucket');
  const only = bucket === undefined ? {} : { BucketName: bucket };
  return withSnapshotCalls(input, async (ask) => {
    const all: Snapshot[] = [];
    for await (const page of pagesOf((cursor) => ask('ListSnapshots', { ...only, ...cursor }))) {
      for (const one of page.Snapshots) {
        const last = all.at(-1);
        if (last?.Number === one.Number) last.Buckets.push(...one.Buckets);
        else all.push(one);
      }
    }
    report(input.flags, { Snapshots: all }, all.length === 0 ? ['no snapshots'] : all.flatMap(linesOf));
    return EXIT.ok;
  });
}

function remove(input: SnapshotInput): Promise<number> {
  const request = { Snapshot: input.args[0] ?? '' };
  return withSnapshotCalls(input, async (ask) => {
    await ask('DeleteSnapshot', request);
    report(input.flags, { ...request, Deleted: true }, [`snapshot ${request.Snapshot} is deleted`]);
    return EXIT.ok;
  });
}

function lock(input: SnapshotInput): Promise<number> {
  const [reference = '', until = ''] = input.args;
  const request = { Snapshot: reference, LockedUntil: timeIn('UNTIL', until, PERIODS) };
  return withSnapshotCalls(input, async (ask) => {
    const locked = await ask('LockSnapshot', request);
    report(input.flags, locked, [
      `snapshot ${locked.Number} is locked until ${timeWords(locked.LockedUntil)}`,
    ]);
    return EXIT.ok;
  });
}

function timeAfter(seconds: number): string {
  return new Date(systemClock.nowMs() + seconds * 1000).toISOString();
}

function diff(input: SnapshotInput): Promise<number> {
  const { flags, args } = input;
  const { bucket, key } = parseLocation(args[1], 'bucket');
  const request = {
    BucketName: bucket,
    From: args[0] ?? '',
    ...(flags.to !== undefined && { To: flags.to }),
    ...(key !== '' && { Prefix: key }),
    EncodingType: 'url' as const,
  };
  return withSnapshotCalls(input, async (ask) => {
    let changes = 0;
    for await (const page of pagesOf((cursor) => ask('DiffSnapshots', { ...request, ...cursor }))) {
      changes += page.Changes.length;
      for (const change of page.Changes) {
        const name = page.EncodingType === 'url' ? decodeURIComponent(change.Key) : change.Key;
        reportEvent(flags, { ...change, Key: name }, [`${MARKS[change.Type]} ${onOneLine(name)}`]);
      }
      await outputDelivered();
    }
    if (changes === 0 && key !== '')
      printMessage(
        `predastore: warning: there are no changes. Either no key of ${bucket} begins with ${JSON.stringify(key)}, or none of them has changed.`,
      );
    return EXIT.ok;
  });
}

function linesOf(one: Snapshot): string[] {
  const facts = [
    `snapshot ${one.Number}${one.Name === undefined ? '' : ` (${one.Name})`}`,
    one.Created,
    `owner ${one.Owner}`,
    ...(one.Schedule === undefined ? [] : [`schedule ${one.Schedule}`]),
    ...(one.LockedUntil === undefined ? [] : [`locked until ${one.LockedUntil}`]),
    ...(one.HeldUntil === undefined ? [] : [`held for a restore or fork until ${one.HeldUntil}`]),
  ];
  const unlisted = one.BucketCount - one.Buckets.length;
  return [
    facts.join('  '),
    ...one.Buckets.map(
      ({ Name, Alias, Deleted }) => `  ${Name}${Deleted ? ' (deleted)' : ''}: s3://${Alias}`,
    ),
    ...(unlisted > 0 ? [`  and ${counted(unlisted, 'more bucket')}; snapshot list shows them`] : []),
  ];
}
