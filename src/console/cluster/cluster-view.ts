// The Cluster tab, which shows the health verdict, warnings, the nodes, and the progress of repair and
// rebalancing.

import type { App } from '../app.ts';
import type { ClusterWatch } from './cluster-watch.ts';
import { attempt, note } from '../dialog.ts';
import { button, fill, h, type Child } from '../dom.ts';
import { clockText, countText, dayText, spanText } from '../format.ts';
import { hourText, repairCharts, trafficCharts } from './last-hour.ts';
import {
  isUp,
  clusterOverviewOf,
  pendingRepairShards,
  type ClusterOverview,
  type ObservedNode,
} from './cluster-overview.ts';

const DAY_MS = 86_400_000;
/** Some looks in a row that failed. */
const STALE_MS = 20_000;
const CERTIFICATE_SOON_MS = 21 * DAY_MS;
const FREE_LOW = 0.15;
const METADATA_LOW_PERCENT = 85;

/** Redraws only what changed, so that keyboard focus and screen readers are not disturbed. */
export function clusterView({ session }: App, watch: ClusterWatch): HTMLElement {
  const lookNow = (): void =>
    attempt(async () => {
      const up = watch.nodes.filter(isUp);
      await Promise.all(
        up.map(({ id }) => session.admin('AdminMaintenance', { start: 'repair' }, { node: id })),
      );
      note('A repair sweep has started on every node.');
    });
  const sentence = h('h1', { 'aria-live': 'polite' }, 'Loading the cluster status …');
  const reason = h('p');
  const outlook = h('section', { class: 'outlook' }, sentence, reason);
  const attention = h('ul', { class: 'attention', hidden: true });
  const [table, traffic, progress, counted] = [h('div'), h('div'), h('div'), h('small')];
  watch.onChange = () => {
    const { nodes, lookedMs, hour } = watch;
    if (lookedMs === 0) return;
    const now = outlookNow(watch);
    if (sentence.textContent !== now.sentence) sentence.textContent = now.sentence;
    outlook.className = `outlook ${now.tone}`;
    reason.textContent = [...now.reasons, stockText(nodes), `Updated at ${clockText(lookedMs)}.`].join(' ');
    const lines = nodes.flatMap(attentionOf);
    attention.hidden = lines.length === 0;
    fill(attention, ...lines.map((line) => h('li', {}, line)));
    fill(table, nodeTable(nodes));
    fill(counted, hour && hourText(hour));
    fill(traffic, hour && chartsOf(trafficCharts(hour)));
    fill(progress, progressOf(nodes), hour && chartsOf(repairCharts(hour)));
  };
  watch.onChange();
  attempt(() => watch.look());
  const look = button('Start a repair sweep', lookNow);
  const repairs = h('div', { class: 'row' }, h('h2', {}, 'Repairs and moves'), look);
  const lastHour = h('div', { class: 'row' }, h('h2', {}, 'The last hour'), counted);
  return h(
    'div',
    {},
    outlook,
    attention,
    h('section', { class: 'card' }, h('h2', {}, 'Nodes'), table),
    h('section', { class: 'card' }, lastHour, traffic),
    h('section', { class: 'card' }, repairs, progress),
  );
}

function outlookNow({ health, lookedMs }: ClusterWatch): ClusterOverview {
  if (Date.now() - lookedMs <= STALE_MS) return clusterOverviewOf(health);
  const sentence = `The node has not responded since ${clockText(lookedMs)}.`;
  return {
    tone: 'bad',
    sentence,
    reasons: ['Open the console on another node. The data below may be out of date.'],
  };
}

function chartsOf(charts: readonly HTMLElement[]): HTMLElement {
  return h('div', { class: 'charts' }, ...charts);
}

const COLUMNS = [
  'Node',
  'State',
  'Free space',
  'Pending repairs',
  'Last scrub',
  'Certificate expires',
  'Version',
];

function nodeTable(nodes: readonly ObservedNode[]): HTMLElement {
  const rows = nodes.map((node) => {
    const cells = cellsOf(node).map((cell, index) => h('td', { 'data-label': COLUMNS[index] }, cell));
    return h('tr', {}, ...cells);
  });
  const head = h('thead', {}, h('tr', {}, ...COLUMNS.map((name) => h('th', { scope: 'col' }, name))));
  return h('table', { class: 'stacked' }, head, h('tbody', {}, ...rows));
}

function cellsOf(node: ObservedNode): readonly Child[] {
  const { status, maintenance } = node;
  const [word, tone] = stateOf(node);
  const free = status?.free_fraction;
  return [
    h('strong', {}, `Node ${node.id}`),
    h('span', { class: `state ${tone}` }, word),
    free === undefined ? '–' : freeSpace(free),
    maintenance === undefined ? '–' : pendingRepairShards(node).toLocaleString(),
    maintenance === undefined ? '–' : scrubText(maintenance.scrub),
    status?.certificate_expires === undefined ? '–' : dayText(status.certificate_expires),
    status?.version ?? '–',
  ];
}

function stateOf(node: ObservedNode): readonly [word: string, tone: string] {
  const { status, state } = node;
  if (status === undefined) return ['unreachable', 'bad'];
  if (!isUp(node)) return [status.not_ready ?? 'not ready', 'bad'];
  if (state === 'draining') return ['draining', 'careful'];
  return state === 'outside' ? ['up, accepts no new shards', 'careful'] : ['up', 'good'];
}

function freeSpace(fraction: number): HTMLElement {
  const percent = Math.round(fraction * 100);
  const bar = h('meter', { min: '0', max: '1', low: String(FREE_LOW), value: String(fraction) });
  return h('span', { class: 'free' }, bar, `${percent} %`);
}

function scrubText({
  running,
  shards,
  shards_in_store: all,
  completed,
}: NonNullable<ObservedNode['maintenance']>['scrub']): string {
  if (running) return `reading, ${percentText(shards, all)}`;
  return completed === '' ? 'never' : dayText(completed);
}

function percentText(done: number, all: number): string {
  return all === 0 ? '0 %' : `${Math.min(100, Math.floor((100 * done) / all))} %`;
}

/** Of the nodes that have something to do, or had since they were started. */
function progressOf(nodes: readonly ObservedNode[]): Child {
  const lines = nodes.flatMap(({ id, maintenance }) => {
    if (maintenance === undefined) return [];
    const { repair } = maintenance;
    const { rebuilt_shards: rebuilt, moved_shards: moved = 0, failures } = repair;
    if (!repair.running && rebuilt + moved + failures === 0) return [];
    const failed = failures === 0 ? '' : `; ${countText(failures, 'try', 'tries')} failed`;
    const done = `rebuilt ${countText(rebuilt, 'shard')} and received ${moved.toLocaleString()} since it started${failed}`;
    return [
      h(
        'p',
        { class: 'progress' },
        h('strong', {}, `Node ${id}`),
        ...(repair.running ? sweepOf(repair) : []),
        ` ${done}`,
      ),
    ];
  });
  return lines.length === 0 ? h('p', { class: 'muted' }, 'Nothing is being repaired or moved.') : lines;
}

function sweepOf(repair: NonNullable<ObservedNode['maintenance']>['repair']): readonly Child[] {
  const {
    sweep_total: total = 0,
    sweep_blobs: seen,
    sweep_moving: moving = 0,
    eta_seconds: leftS = 0,
  } = repair;
  const bar = h('progress', { max: String(Math.max(1, total)), value: String(seen) });
  return [' is checking its shards ', bar, ` ${moving.toLocaleString()} to move, ${spanText(leftS)} left;`];
}

function stockText(nodes: readonly ObservedNode[]): string {
  const most = (of: (node: ObservedNode) => number | undefined): number =>
    Math.max(0, ...nodes.map((node) => of(node) ?? 0));
  const objects = countText(
    most(({ status }) => status?.objects),
    'object',
  );
  return `There are ${objects} in ${countText(
    most(({ status }) => status?.buckets),
    'bucket',
  )}.`;
}

/** What an operator should do something about, though the sentence above may be a good one. */
function attentionOf({ id, status, maintenance }: ObservedNode): readonly string[] {
  const percent = status?.metadata_used_percent ?? 0;
  const endsMs = Date.parse(status?.certificate_expires ?? '') - Date.now();
  const damaged = maintenance?.scrub.damaged ?? 0;
  const warnings: readonly (readonly [boolean, string])[] = [
    [percent >= METADATA_LOW_PERCENT, `The metadata storage is ${percent} % full.`],
    [
      endsMs < CERTIFICATE_SOON_MS,
      `Its certificate expires in ${Math.max(0, Math.floor(endsMs / DAY_MS))} days.`,
    ],
    [(status?.free_fraction ?? 1) < FREE_LOW, 'Its disk is nearly full.'],
    [damaged > 0, `Its last scrub found ${countText(damaged, 'damaged shard')}.`],
    ...heldOf(maintenance),
  ];
  return warnings.filter(([applies]) => applies).map(([, text]) => `Node ${id}: ${text}`);
}

function heldOf(maintenance: ObservedNode['maintenance']): readonly (readonly [boolean, string])[] {
  const { orphans, lifecycle, copies } = maintenance ?? {};
  const tasks = [
    ['Orphaned shards are kept', orphans?.held],
    ['Lifecycle rules are paused', lifecycle?.held],
    ['Metadata backups are paused', copies?.held],
  ] as const;
  return tasks.map(([what, held = '']) => [held !== '', `${what}: ${held}`]);
}
