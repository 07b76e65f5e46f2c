// `predastore snapshot schedule`, `schedules` and `unschedule` manage snapshot schedules.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { INTERVAL_SECONDS_MIN } from '../../../contracts/snapshot-schedules.ts';
import type { SNAPSHOT } from '../declarations/snapshot.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, report } from '../command.ts';
import { nameIn, scopeIn, secondsIn } from './snapshot-arguments.ts';
import { withSnapshotCalls } from './snapshot-calls.ts';
import { pagesOf } from './tenant-calls.ts';
import { periodText } from '../durations.ts';

type Schedule = ReplyOf<'ListSnapshotSchedules'>['Schedules'][number];

export function schedule(input: Input<typeof SNAPSHOT>): Promise<number> {
  const { every, keep, 'keep-for': keepFor, lock } = input.flags;
  if (every === undefined || (keep ?? keepFor) === undefined)
    throw misuse('a schedule needs --every PERIOD, and --keep N or --keep-for PERIOD');
  if (keep !== undefined && !/^[1-9]\d{0,8}$/.test(keep)) throw misuse('--keep takes a number from 1');
  const request = {
    Name: nameIn(input.args[0] ?? ''),
    ...scopeIn(input.flags),
    IntervalSeconds: secondsIn('--every', every),
    ...(keep !== undefined && { KeepCount: Number(keep) }),
    ...(keepFor !== undefined && { KeepSeconds: secondsIn('--keep-for', keepFor) }),
    ...(lock !== undefined && { LockSeconds: secondsIn('--lock', lock) }),
  };
  if (request.IntervalSeconds < INTERVAL_SECONDS_MIN) throw misuse('--every must be at least 1m');
  return withSnapshotCalls(input, async (ask) => {
    await ask('PutSnapshotSchedule', request);
    report(input.flags, request, [`${request.Name}: ${settingsOf(request)}`]);
    return EXIT.ok;
  });
}

export function schedules(input: Input<typeof SNAPSHOT>): Promise<number> {
  return withSnapshotCalls(input, async (ask) => {
    const all: Schedule[] = [];
    for await (const page of pagesOf((cursor) => ask('ListSnapshotSchedules', cursor)))
      all.push(...page.Schedules);
    report(input.flags, { Schedules: all }, all.length === 0 ? ['no schedules'] : all.flatMap(linesOf));
    return all.some(({ ErrorCode }) => ErrorCode !== undefined) ? EXIT.failed : EXIT.ok;
  });
}

export function unschedule(input: Input<typeof SNAPSHOT>): Promise<number> {
  const request = { Name: nameIn(input.args[0] ?? '') };
  return withSnapshotCalls(input, async (ask) => {
    await ask('DeleteSnapshotSchedule', request);
    const line = `schedule ${request.Name} is deleted; its snapshots are kept`;
    report(input.flags, { ...request, Deleted: true }, [line]);
    return EXIT.ok;
  });
}

function settingsOf(one: Omit<Schedule, 'Owner'>): string {
  return [
    `${one.Buckets?.join(' ') ?? 'all buckets'} every ${periodText(one.IntervalSeconds)}`,
    ...(one.KeepCount === undefined ? [] : [`keep ${one.KeepCount}`]),
    ...(one.KeepSeconds === undefined ? [] : [`keep for ${periodText(one.KeepSeconds)}`]),
    ...(one.LockSeconds === undefined ? [] : [`lock for ${periodText(one.LockSeconds)}`]),
  ].join(', ');
}

function linesOf(one: Schedule): string[] {
  const result = one.LastSnapshot === undefined ? 'no snapshot' : `snapshot ${one.LastSnapshot}`;
  return [
    `${one.Name} (owner ${one.Owner}): ${settingsOf(one)}`,
    one.LastRun === undefined ? '  not run yet' : `  last run ${one.LastRun}: ${result}`,
    ...(one.ErrorCode === undefined ? [] : [`  FAILED (${one.ErrorCode}): ${one.ErrorMessage ?? ''}`]),
  ];
}
