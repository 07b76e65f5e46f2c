// The tables of nodes and disks on the Cluster tab.

import { h, type Child } from '../dom.ts';
import { dayText, nameText, percentText } from '../format.ts';
import { stackedTable } from '../table.ts';
import { spaceCell } from './capacity-view.ts';
import { isUp, metadataRoleOf, pendingRepairShards, spaceOf } from './cluster-overview.ts';
import type { Health, ObservedNode } from './cluster-overview.ts';

const NODE_COLUMNS = [
  'Node',
  'State',
  'Domain',
  'Metadata',
  'Disks',
  'Space',
  'Repairs',
  'Last scrub',
  'Version',
];
const DISK_COLUMNS = ['Disk', 'Path', 'State', 'Space', 'Shards'];
const DISK_TONES: Readonly<Record<string, string>> = { active: 'good', failed: 'bad', 'read-only': 'bad' };

export function nodeTable(nodes: readonly ObservedNode[], health: Health | undefined): HTMLElement {
  const rows = nodes.map((node): readonly Child[] => {
    const { id, address, domain, status } = node;
    const [state, tone] = stateOf(node);
    return [
      h('span', {}, h('strong', {}, `Node ${id}`), h('small', {}, address)),
      h('span', { class: `state ${tone}` }, state),
      domain === '' ? '–' : nameText(domain),
      metadataRoleOf(node, health) ?? '–',
      diskCount(node),
      spaceCell(status && spaceOf(status)),
      ...maintenanceCells(node),
      h('span', {}, status?.version ?? '–', h('small', {}, status?.commit ?? '')),
    ];
  });
  return stackedTable(NODE_COLUMNS, rows, 'nodes');
}

export function diskTable(nodes: readonly ObservedNode[]): HTMLElement {
  const rows = nodes.flatMap(({ id, status }) =>
    (status?.disks ?? []).map((disk): readonly Child[] => [
      h('span', {}, h('strong', {}, `Node ${id}, disk ${disk.disk}`), h('small', {}, disk.kind ?? '')),
      h('code', {}, nameText(disk.path)),
      h('span', { class: `state ${DISK_TONES[disk.state] ?? 'careful'}` }, disk.state),
      spaceCell(spaceOf(disk)),
      disk.shards.toLocaleString(),
    ]),
  );
  return stackedTable(DISK_COLUMNS, rows, 'nodes');
}

function stateOf(node: ObservedNode): readonly [word: string, tone: string] {
  const { status, state } = node;
  if (status === undefined) return ['unreachable', 'bad'];
  if (!isUp(node)) return [status.not_ready ?? 'not ready', 'bad'];
  if (state === 'draining') return ['draining', 'careful'];
  return state === 'outside' ? ['up, accepts no new shards', 'careful'] : ['up', 'good'];
}

function diskCount({ status }: ObservedNode): string {
  if (status?.disks === undefined) return '–';
  const { length } = status.disks;
  const active = status.disks.filter(({ state }) => state === 'active').length;
  return active === length ? String(length) : `${active} of ${length} active`;
}

function maintenanceCells(node: ObservedNode): readonly string[] {
  if (node.maintenance === undefined) return ['–', '–'];
  const { running, shards, shards_in_store: all, completed } = node.maintenance.scrub;
  const pending = pendingRepairShards(node);
  const lastScrub = completed === '' ? 'never' : dayText(completed);
  return [
    pending === 0 ? 'none' : `${pending.toLocaleString()} pending`,
    running ? `running, ${percentText(shards, all)}` : lastScrub,
  ];
}
