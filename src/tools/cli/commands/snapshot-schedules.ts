// `predastore snapshot schedule`, `schedules` and `unschedule` manage snapshot schedules.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { INTERVAL_SECONDS_MIN, OPERATOR_OWNER } from '../../../contracts/snapshot-schedules.ts';
import type { SNAPSHOT } from '../declarations/snapshot.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, report } from '../command.ts';
import { nameIn, scopeIn, secondsIn } from './snapshot-arguments.ts';
import { withSnapshotCalls } from './snapshot-calls.ts';
import { pagesOf, type Ask } from './tenant-calls.ts';
import { periodText } from '../durations.ts';

type Schedule = ReplyOf<'ListSnapshotSchedules'>['Schedules'][number];
type Settings = Omit<Schedule, 'Owner'>;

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
  return withSnapshotCalls(input, async (ask, isOperator) => {
    const owner = isOperator ? (input.flags.account ?? OPERATOR_OWNER) : undefined;
    // An operator also sees the schedules of other owners, and a tenant only its own.
    const replaced = (await listSchedules(ask)).find(
      ({ Name, Owner }) => Name === request.Name && Owner === (owner ?? Owner),
    );
    await ask('PutSnapshotSchedule', request);
    const document = { ...request, ...(replaced && { Replaced: replaced }) };
    report(input.flags, document, [`${request.Name}: ${settingsOf(request)}`]);
    const output = input.output(input.flags.json === true, false);
    for (const line of replaced === undefined ? [] : replacementNotes(replaced, request)) output.log(line);
    return EXIT.ok;
  });
}

export function schedules(input: Input<typeof SNAPSHOT>): Promise<number> {
  return withSnapshotCalls(input, async (ask) => {
    const all = await listSchedules(ask);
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

async function listSchedules(ask: Ask<'ListSnapshotSchedules'>): Promise<Schedule[]> {
  const all: Schedule[] = [];
  for await (const page of pagesOf((cursor) => ask('ListSnapshotSchedules', cursor)))
    all.push(...page.Schedules);
  return all;
}

/** Says what a replacement has changed. A repeated command changes nothing, and gets no note. */
function replacementNotes(before: Settings, after: Settings): string[] {
  const names = after.Buckets && [...new Set(after.Buckets)].sort();
  if (settingsOf(before) === settingsOf({ ...after, ...(names && { Buckets: names }) })) return [];
  const left = names && (before.Buckets?.filter((name) => !names.includes(name)) ?? ['the other buckets']);
  const notes = [`This replaced the schedule ${before.Name}, which was: ${settingsOf(before)}.`];
  if (left !== undefined && left.length > 0)
    notes.push(
      `It takes no more snapshots of ${left.join(', ')}. The existing ones stay until you remove them.`,
    );
  if (before.LockSeconds !== undefined && after.LockSeconds === undefined)
    notes.push('It no longer locks its snapshots. To keep locking them, repeat the command with --lock.');
  return notes;
}

function settingsOf(one: Settings): string {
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
