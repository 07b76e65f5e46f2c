// The Cluster tab, which shows the health verdict, findings, capacity, nodes, traffic, and the progress of
// repair and rebalancing.

import { actionButton, attempt, note } from '../dialog.ts';
import { h, update, type Child } from '../dom.ts';
import { clockText, countText, dayText, nameText, spanText } from '../format.ts';
import { capacitySummary } from './capacity-view.ts';
import { redundancyNote, clusterOverviewOf, reencodingText } from './cluster-overview.ts';
import type { ClusterOverview, ObservedNode } from './cluster-overview.ts';
import type { ClusterWatch } from './cluster-watch.ts';
import { hourText, repairCharts, trafficCharts } from './last-hour.ts';
import { diskTable, nodeTable } from './node-tables.ts';

/** The data counts as stale after several failed polls in a row. */
const STALE_MS = 20_000;
const TONES = { critical: 'bad', warning: 'careful', unknown: 'careful', advice: 'muted', info: 'muted' };

/** Redraws only what changed, so that keyboard focus and screen readers are not disturbed. */
export function clusterView(watch: ClusterWatch): HTMLElement {
  const lookNow = async (): Promise<void> =>
    note(`A repair sweep has ${await watch.startMaintenance('repair')}`);
  const sentence = h('h1', { 'aria-live': 'polite' }, 'Loading the cluster status …');
  const reason = h('div');
  const outlook = h('section', { class: 'outlook' }, sentence, reason);
  const findings = h('ul', { class: 'card findings', 'aria-label': 'Findings', hidden: true });
  const [capacity, table, traffic, progress] = [h('div'), h('div'), h('div'), h('div')];
  const [certificates, counted] = [h('small'), h('small')];
  const disks = diskDetails();
  const reencoding = h('section', { class: 'card', hidden: true });
  watch.onChange = () => {
    const { nodes, health, lookedMs, hour } = watch;
    if (lookedMs === 0) return;
    const now = outlookNow(watch);
    update(sentence, now.sentence);
    outlook.className = `outlook ${now.tone}`;
    const details = [...now.reasons, `${stockText(nodes)} Updated at ${clockText(lookedMs)}.`];
    update(reason, ...details.map((line) => h('p', {}, line)));
    const items = [...findingItems(now), ...noteItems(redundancyNote(nodes))];
    findings.hidden = items.length === 0;
    update(findings, items);
    const job = reencodingText(nodes).map((line) => h('p', {}, line));
    reencoding.hidden = job.length === 0;
    update(reencoding, h('h2', {}, 'Change of erasure code'), job);
    update(capacity, capacitySummary(health, nodes));
    update(certificates, certificateText(nodes));
    update(table, nodeTable(nodes, health));
    disks.show(nodes);
    update(counted, hour && hourText(hour));
    update(traffic, hour && chartsOf(trafficCharts(hour)));
    update(progress, progressOf(nodes, health?.shards_to_move), hour && chartsOf(repairCharts(hour)));
  };
  watch.onChange();
  attempt(() => watch.look());
  const look = actionButton('Start a repair sweep', lookNow);
  const repairs = h('div', { class: 'row' }, h('h2', {}, 'Repairs and moves'), look);
  const lastHour = h('div', { class: 'row' }, h('h2', {}, 'The last hour'), counted);
  return h(
    'div',
    {},
    outlook,
    findings,
    reencoding,
    h('section', { class: 'card' }, h('h2', {}, 'Capacity'), capacity),
    h(
      'section',
      { class: 'card' },
      h('div', { class: 'row' }, h('h2', {}, 'Nodes'), certificates),
      table,
      disks.element,
    ),
    h('section', { class: 'card' }, lastHour, traffic),
    h('section', { class: 'card' }, repairs, progress),
  );
}

/** The list opens by itself when a disk stops being active, and otherwise stays as the user left it. */
function diskDetails(): { element: HTMLElement; show: (nodes: readonly ObservedNode[]) => void } {
  const [summary, table] = [h('summary'), h('div')];
  const element = h('details', { class: 'disks', hidden: true }, summary, table);
  let inactiveBefore = 0;
  const show = (nodes: readonly ObservedNode[]): void => {
    const disks = nodes.flatMap(({ status }) => status?.disks ?? []);
    const inactive = disks.filter(({ state }) => state !== 'active').length;
    if (inactive > inactiveBefore) element.open = true;
    inactiveBefore = inactive;
    element.hidden = disks.length === 0;
    update(summary, countText(disks.length, 'disk'));
    update(table, diskTable(nodes));
  };
  return { element, show };
}

function certificateText(nodes: readonly ObservedNode[]): string | undefined {
  const [first] = nodes.flatMap(({ status }) => status?.certificate_expires ?? []).sort();
  return first && `Certificates are valid until ${dayText(first)}`;
}

function outlookNow({ health, lookedMs, isRefused }: ClusterWatch): ClusterOverview {
  if (isRefused)
    return {
      tone: 'careful',
      sentence: 'Your key may no longer operate the cluster.',
      reasons: ['Sign in with another key. The data below is out of date.'],
    };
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

/** Shows the nodes that have background work, or have had any since they started. */
function progressOf(nodes: readonly ObservedNode[], shardsToMove = 0): Child {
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
  if (shardsToMove > 0)
    return [h('p', {}, `Rebalancing: ${countText(shardsToMove, 'shard')} left to move.`), lines];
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
  return `The cluster has ${objects} in ${countText(
    most(({ status }) => status?.buckets),
    'bucket',
  )}.`;
}

function noteItems(text: string | undefined): readonly HTMLElement[] {
  return text === undefined
    ? []
    : [h('li', {}, h('span', { class: 'state muted' }, 'note'), h('span', {}, text))];
}

function findingItems({ findings = [] }: ClusterOverview): readonly HTMLElement[] {
  return findings.map(({ severity, code, message, remedy }) =>
    h(
      'li',
      {},
      h('span', { class: `state ${TONES[severity]}` }, severity),
      h(
        'span',
        {},
        h('strong', {}, nameText(message)),
        ' ',
        h('code', {}, code),
        h('p', {}, nameText(remedy)),
      ),
    ),
  );
}
