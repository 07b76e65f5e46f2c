// The table of snapshot schedules, and the dialogs that create, change and delete one.

import type { App } from '../app.ts';
import { actionLink, ask, note, openForm } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { timeText } from '../format.ts';
import { stackedTable } from '../table.ts';
import { callSnapshots, pagesOf, type Schedule } from './snapshot-api.ts';
import { LOCK_WARNING } from './snapshot-dialogs.ts';
import { DAY_S, nameField, periodField, periodText, scopeField, textField } from './snapshot-fields.ts';
import type { Offer } from './snapshot-rights.ts';

const COLUMNS = ['Name', 'Buckets', 'Every', 'Keeps', 'Last run', ''];

async function listSchedules(app: App): Promise<readonly Schedule[]> {
  const schedules: Schedule[] = [];
  const pages = pagesOf((token) => callSnapshots(app, 'ListSnapshotSchedules', { ContinuationToken: token }));
  for await (const page of pages) schedules.push(...page.Schedules);
  return schedules;
}

/** Operators see the schedules of tenants too, but a change by name would reach their own. */
function isOwn({ cluster }: App, { Owner: owner }: Schedule): boolean {
  return (cluster !== undefined) === (owner === 'operator');
}

export async function scheduleTable(app: App, offer: Offer, onChange: () => void): Promise<Child> {
  const schedules = await listSchedules(app);
  if (schedules.length === 0) return h('p', { class: 'muted' }, 'There are no schedules.');
  const rows = schedules.map((schedule): readonly Child[] => {
    const action = (label: string, work: () => Promise<void> | void): HTMLElement =>
      offer(actionLink(label, work, `${label} schedule ${schedule.Name}`), 's3:SnapshotSchedule');
    const actions = [
      action('Change', () => openSchedule(app, schedule, onChange)),
      action('Delete', () => remove(app, schedule, onChange)),
    ];
    return [
      schedule.Name,
      schedule.Buckets?.join(', ') ?? 'all',
      periodText(schedule.IntervalSeconds),
      retentionText(schedule),
      lastRun(schedule),
      isOwn(app, schedule) ? actions : h('small', {}, `owner: ${schedule.Owner}`),
    ];
  });
  return stackedTable(COLUMNS, rows);
}

function retentionText({ KeepCount: count, KeepSeconds: keepS, LockSeconds: lockS }: Schedule): string {
  return [
    count === undefined ? '' : `the newest ${count.toLocaleString()}`,
    keepS === undefined ? '' : `for ${periodText(keepS)}`,
    lockS === undefined ? '' : `locked for ${periodText(lockS)}`,
  ]
    .filter(Boolean)
    .join(', ');
}

function lastRun({ LastRun: time = '', ErrorMessage: error }: Schedule): Child {
  if (error === undefined) return timeText(time);
  return h(
    'span',
    {},
    h('span', { class: 'state bad' }, 'failed'),
    ` ${timeText(time)}`,
    h('small', {}, error),
  );
}

/** Creates a schedule, or replaces the given one. */
export function openSchedule(app: App, schedule: Schedule | undefined, onChange: () => void): void {
  const shown: Partial<Schedule> = schedule ?? { IntervalSeconds: DAY_S, KeepCount: 7 };
  const name = nameField('Name', { required: true, value: shown.Name, readonly: schedule !== undefined });
  const scope = scopeField(app, shown.Buckets);
  const every = periodField('Every', shown.IntervalSeconds, { required: true });
  const count = textField('Number to keep', 'Set this, the age, or both.', {
    type: 'number',
    min: '1',
    value: shown.KeepCount?.toString(),
  });
  const age = periodField('Delete at the age of', shown.KeepSeconds);
  const lock = periodField('Lock each for (optional)', shown.LockSeconds);
  const fields = [name, scope, every, count, age, lock].map(({ content }) => content);
  openForm(schedule === undefined ? 'New schedule' : 'Change schedule', 'Save', fields, async () => {
    if (schedule === undefined) await requireUnusedName(app, name.value());
    const lockS = lock.value();
    if (lockS !== undefined && lockS !== shown.LockSeconds && !(await confirmLock(lockS))) return undefined;
    await callSnapshots(app, 'PutSnapshotSchedule', {
      Name: name.value(),
      ...scope.value(),
      IntervalSeconds: every.value(),
      KeepCount: Number(count.value()) || undefined,
      KeepSeconds: age.value(),
      LockSeconds: lockS,
    });
    return onChange;
  });
}

/** The server would replace the schedule, and a shorter retention would then delete its snapshots. */
async function requireUnusedName(app: App, name: string): Promise<void> {
  if ((await listSchedules(app)).some((schedule) => schedule.Name === name && isOwn(app, schedule)))
    throw new Error('A schedule with this name exists. Choose another name, or change that schedule.');
}

function confirmLock(seconds: number): Promise<boolean> {
  const text = `Each snapshot will keep its space for ${periodText(seconds)}. ${LOCK_WARNING}`;
  return ask({ title: 'Lock?', text, action: 'Save', isHarmful: true });
}

async function remove(app: App, { Name }: Schedule, onChange: () => void): Promise<void> {
  const text = `${Name} will take no more snapshots. Its snapshots stay until you delete them.`;
  if (!(await ask({ title: 'Delete the schedule?', text, action: 'Delete', isHarmful: true }))) return;
  await callSnapshots(app, 'DeleteSnapshotSchedule', { Name });
  note('The schedule was deleted.');
  onChange();
}
