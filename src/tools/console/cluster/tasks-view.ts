// The Tasks tab, which shows the background work of the nodes and starts maintenance ahead of its schedule.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { ObservedNode } from './cluster-overview.ts';
import type { ClusterWatch } from './cluster-watch.ts';
import { actionLink, attempt, note } from '../dialog.ts';
import { arrange, h, update, type Child } from '../dom.ts';
import { bytesText, clockText, countText, nameText, spanText, timeText } from '../format.ts';
import { stackedTable } from '../table.ts';

type Report = ReplyOf<'AdminMaintenance'>;
type Task = NonNullable<Report['tasks']>[number];

/** A node counts its shards when a pass begins, so it has no total after a restart. */
function scrubbedText({ shards, shards_in_store: total }: Report['scrub']): string {
  return total === 0
    ? countText(shards, 'shard')
    : `${shards.toLocaleString()} of ${countText(total, 'shard')}`;
}

interface Job {
  readonly start: NonNullable<RequestOf<'AdminMaintenance'>['start']>;
  readonly name: string;
  readonly about: string;
  /** Undefined if the node's release lacks this job. */
  readonly statusOf: (
    report: Report,
  ) => { running: boolean; last: string; detail: string; held?: string } | undefined;
}

const JOBS: readonly Job[] = [
  {
    start: 'repair',
    name: 'Repair sweep',
    about: 'rebuilds missing shards',
    statusOf: ({ repair }) => ({
      ...repair,
      last: repair.sweep_completed,
      detail: `${countText(repair.rebuilt_shards, 'shard')} rebuilt`,
    }),
  },
  {
    start: 'scrub',
    name: 'Scrub',
    about: 'reads and verifies every shard',
    statusOf: ({ scrub }) => ({
      ...scrub,
      last: scrub.completed,
      detail: `${scrubbedText(scrub)} read, ${scrub.damaged.toLocaleString()} damaged`,
    }),
  },
  {
    start: 'orphans',
    name: 'Orphan collection',
    about: 'deletes shards that belong to no object',
    statusOf: ({ orphans }) => ({
      ...orphans,
      last: orphans.completed,
      detail: `${countText(orphans.collected, 'shard')} deleted`,
    }),
  },
  {
    start: 'lifecycle',
    name: 'Lifecycle rules',
    about: 'expires objects, on one node at a time',
    statusOf: ({ lifecycle }) =>
      lifecycle && {
        ...lifecycle,
        last: lifecycle.completed,
        detail: `${countText(lifecycle.expired, 'object')} expired`,
      },
  },
  {
    start: 'copies',
    name: 'Metadata backup',
    about: 'saves a copy of the metadata on each node',
    statusOf: ({ copies }) =>
      copies && { ...copies, last: copies.newest, detail: `${countText(copies.kept, 'backup')} kept` },
  },
];

/** Only the statuses are redrawn, so buttons keep the keyboard focus and lists stay open. */
export function tasksView(watch: ClusterWatch): HTMLElement {
  const jobs = JOBS.map((job) => ({ job, status: h('div') }));
  const rows = jobs.map(({ job, status }): readonly Child[] => {
    const start = actionLink('Start now', () => startJob(watch, job), `Start now: ${job.name}`);
    return [h('div', {}, job.name, h('small', {}, job.about)), status, start];
  });
  const [updated, lists] = [h('p', { class: 'muted' }, 'Loading …'), h('div')];
  const byNode = new Map<number, HTMLDetailsElement>();
  watch.onChange = () => {
    if (watch.lookedMs === 0) return;
    update(updated, `Nodes run all of these by themselves. Updated at ${clockText(watch.lookedMs)}.`);
    for (const { job, status } of jobs)
      update(
        status,
        watch.nodes.map((node) => jobStatus(job, node)),
      );
    const shown = watch.nodes.map((node) => {
      const details = byNode.get(node.id) ?? h('details', { class: 'disks' }, h('summary'), h('div'));
      byNode.set(node.id, details);
      const [summary, table] = details.children;
      if (summary !== undefined) update(summary, `Node ${node.id}: ${tasksText(node)}`);
      if (table !== undefined)
        update(table, [queueTable(node.maintenance?.queue), taskTable(node.maintenance?.tasks)]);
      return details;
    });
    arrange(lists, shown);
  };
  watch.onChange();
  attempt(() => watch.look());
  return h(
    'section',
    { class: 'identities tasks' },
    h('h1', {}, 'Tasks'),
    updated,
    h(
      'section',
      { class: 'card' },
      h('h2', {}, 'Maintenance'),
      stackedTable(['Task', 'Status', ''], rows, 'wrapping'),
    ),
    h('section', { class: 'card' }, h('h2', {}, 'All background tasks'), lists),
  );
}

async function startJob(watch: ClusterWatch, { start, name }: Job): Promise<void> {
  note(`${name}: ${await watch.startMaintenance(start)}`);
  await watch.look();
}

function jobStatus({ statusOf }: Job, { id, maintenance }: ObservedNode): Child {
  const status = maintenance && statusOf(maintenance);
  if (status === undefined)
    return h(
      'small',
      { class: 'warning' },
      `Node ${id} ${maintenance === undefined ? 'does not answer' : 'runs an earlier release'}.`,
    );
  const { running, last, detail, held = '' } = status;
  const state = running ? 'running' : last === '' ? 'no run has finished yet' : `finished ${timeText(last)}`;
  return [
    h('small', {}, `Node ${id}: ${state}; ${detail}`),
    held === '' ? undefined : h('small', { class: 'warning' }, `Paused: ${nameText(held)}`),
  ];
}

function tasksText({ maintenance }: ObservedNode): string {
  if (maintenance === undefined) return 'does not answer';
  const { tasks } = maintenance;
  if (tasks === undefined) return 'its release does not list its tasks';
  const failing = tasks.filter(({ failures }) => failures > 0).length;
  return `${countText(tasks.length, 'task')}, ${failing === 0 ? 'none' : String(failing)} with failures`;
}

function queueTable(queue: Report['queue']): Child {
  if (queue === undefined || queue.work.length === 0) return undefined;
  const rows = queue.work.map((work): readonly Child[] => {
    const { remaining_shards: shards, remaining_bytes: bytes, eta_seconds: seconds } = work;
    return [
      nameText(work.kind),
      `${work.running} running, ${work.waiting} waiting`,
      bytes === undefined
        ? shards === undefined
          ? undefined
          : countText(shards, 'shard')
        : bytesText(bytes),
      seconds === undefined ? undefined : spanText(seconds),
      nameText(work.obstacle ?? work.limited_by ?? ''),
    ];
  });
  return stackedTable(['Work', 'State', 'Remaining', 'Time left', 'Slowed by'], rows);
}

/** Tasks that have had failures come first. */
function taskTable(tasks: readonly Task[] | undefined): Child {
  if (tasks === undefined) return undefined;
  const rows = tasks
    .toSorted((a, b) => Math.sign(b.failures) - Math.sign(a.failures))
    .map(({ name, state, runs, failures, progress, last_error: error }): readonly Child[] => [
      h(
        'div',
        {},
        nameText(name),
        progress === undefined ? undefined : h('small', {}, nameText(progress)),
        error &&
          h('small', { class: 'warning' }, `Last error, ${timeText(error.time)}: ${nameText(error.reason)}`),
      ),
      state === 'failed' ? h('span', { class: 'state bad' }, state) : state,
      runs.toLocaleString(),
      failures.toLocaleString(),
    ]);
  return stackedTable(['Task', 'State', 'Runs', 'Failures'], rows);
}
