// `predastore snapshot schedule`, `schedules` and `unschedule` manage snapshot schedules.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { INTERVAL_SECONDS_MIN, OPERATOR_OWNER } from '../../../contracts/snapshot-schedules.ts';
import type { SNAPSHOT } from '../declarations/snapshot.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, report } from '../command.ts';
import { changeSetting, type Comparison, type Values } from './change-setting.ts';
import { nameIn, PERIODS, scopeIn } from './snapshot-arguments.ts';
import { withSnapshotCalls } from './snapshot-calls.ts';
import { pagesOf, type Ask } from './tenant-calls.ts';
import { wholeNumberIn } from '../values/numbers.ts';
import { periodIn, periodText, periodWords } from '../values/periods.ts';

type Schedule = ReplyOf<'ListSnapshotSchedules'>['Schedules'][number];
type Settings = Omit<Schedule, 'Owner'>;

const KEEP_COUNTS = { min: 1, max: 999_999_999 };

export function schedule(input: Input<typeof SNAPSHOT>): Promise<number> {
  const { every, keep, 'keep-for': keepFor, lock } = input.flags;
  if (every === undefined || (keep ?? keepFor) === undefined)
    throw misuse('a schedule needs --every PERIOD, and --keep N or --keep-for PERIOD');
  const request = {
    Name: nameIn(input.args[0] ?? ''),
    ...scopeIn(input.flags),
    IntervalSeconds: periodIn('--every', every, { ...PERIODS, min: INTERVAL_SECONDS_MIN }),
    ...(keep !== undefined && { KeepCount: wholeNumberIn('--keep', keep, KEEP_COUNTS) }),
    ...(keepFor !== undefined && { KeepSeconds: periodIn('--keep-for', keepFor, PERIODS) }),
    ...(lock !== undefined && { LockSeconds: periodIn('--lock', lock, PERIODS) }),
  };
  return withSnapshotCalls(input, async (ask, isOperator) => {
    let replaced: Schedule | undefined;
    await changeSetting(input, {
      read: async () => (replaced = await findSchedule(ask, isOperator, input)),
      write: () => ask('PutSnapshotSchedule', request),
      compare: (before) => comparisonOf(input, before, request),
    });
    const document = { ...request, ...(replaced && { Replaced: replaced }) };
    report(input.flags, document, [`${request.Name}: ${settingsOf(request)}`]);
    const output = input.output(input.flags.json === true, false);
    for (const line of shortPeriodWarnings(request)) output.log(line);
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
  return withSnapshotCalls(input, async (ask, isOperator) => {
    await changeSetting(input, {
      read: () => findSchedule(ask, isOperator, input),
      write: () => ask('DeleteSnapshotSchedule', request),
      compare: (before) => comparisonOf(input, before),
    });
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

/** The schedule that the command line names. An operator also sees those of other owners. */
async function findSchedule(
  ask: Ask<'ListSnapshotSchedules'>,
  isOperator: boolean,
  { flags, args: [name] }: Input<typeof SNAPSHOT>,
): Promise<Schedule | undefined> {
  const owner = isOperator ? (flags.account ?? OPERATOR_OWNER) : undefined;
  return (await listSchedules(ask)).find(({ Name, Owner }) => Name === name && Owner === (owner ?? Owner));
}

function comparisonOf({ flags }: Input<typeof SNAPSHOT>, before: Settings, after?: Settings): Comparison {
  return {
    subject: `the schedule ${before.Name}`,
    before: valuesOf(before),
    after: after === undefined ? {} : valuesOf(after),
    command: ['snapshot', 'schedule', before.Name],
    options: { '--account': flags.account },
    notes: after === undefined ? [] : consequencesOf(before, after),
  };
}

function valuesOf(one: Settings): Values {
  const period = (seconds?: number): string | undefined =>
    seconds === undefined ? undefined : periodText(seconds);
  return {
    ...(one.Buckets === undefined ? { '--all': true } : { '--bucket': [...new Set(one.Buckets)].sort() }),
    '--every': period(one.IntervalSeconds),
    '--keep': one.KeepCount,
    '--keep-for': period(one.KeepSeconds),
    '--lock': period(one.LockSeconds),
  };
}

function consequencesOf(before: Settings, { Buckets: names, LockSeconds: lock }: Settings): string[] {
  const left = names && (before.Buckets?.filter((name) => !names.includes(name)) ?? ['the other buckets']);
  const notes: string[] = [];
  if (left !== undefined && left.length > 0)
    notes.push(
      `It takes no more snapshots of ${left.join(', ')}. The existing ones stay until you remove them.`,
    );
  if (before.LockSeconds !== undefined && lock === undefined)
    notes.push('It no longer locks its snapshots. To keep locking them, repeat the command with --lock.');
  return notes;
}

/** Such a period is allowed, but it is usually `6m` written for six months. */
function shortPeriodWarnings({ IntervalSeconds: interval, KeepSeconds, LockSeconds }: Settings): string[] {
  const periods = [
    ['--keep-for', KeepSeconds, 'only the newest snapshot is kept'],
    ['--lock', LockSeconds, 'each lock ends before the next snapshot is taken'],
  ] as const;
  return periods.flatMap(([name, seconds = Infinity, effect]) =>
    seconds < interval
      ? `predastore: warning: ${name} is ${periodWords(seconds)}, less than the interval of ${periodWords(interval)}, so ${effect}. For months, write days, such as 180d.`
      : [],
  );
}

function settingsOf(one: Settings): string {
  return [
    `${one.Buckets?.join(' ') ?? 'all buckets'} every ${periodWords(one.IntervalSeconds)}`,
    ...(one.KeepCount === undefined ? [] : [`keep ${one.KeepCount}`]),
    ...(one.KeepSeconds === undefined ? [] : [`keep for ${periodWords(one.KeepSeconds)}`]),
    ...(one.LockSeconds === undefined ? [] : [`lock for ${periodWords(one.LockSeconds)}`]),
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
