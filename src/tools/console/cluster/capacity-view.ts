// Shows disk space: the totals of the cluster, and the bars of nodes and disks.

import { h, svg, type Child } from '../dom.ts';
import { bytesText, countText } from '../format.ts';
import { stackedTable } from '../table.ts';
import { spaceOf, type Health, type ObservedNode, type Space } from './cluster-overview.ts';

type StorageClass = NonNullable<Health['storage_classes']>[number];

const CLASS_COLUMNS = ['Class', 'State', 'Usable', 'Still fits', 'Disks', 'Node failures tolerated'];
const CLASS_TONES = {
  ok: 'good',
  overflowing: 'careful',
  'nodes-down': 'careful',
  full: 'bad',
  'lacks-disks': 'bad',
} as const;

export function capacitySummary(health: Health | undefined, nodes: readonly ObservedNode[]): Child {
  const capacity = health?.capacity;
  const space = capacity && spaceOf({ ...capacity, capacity_bytes: capacity.raw_bytes });
  if (capacity === undefined || space === undefined)
    return h('p', { class: 'muted' }, 'No node reports its capacity.');
  const { data_shards: data, parity_shards: parity } = nodes.find(({ status }) => status)?.status ?? {};
  const code = data === undefined ? '' : ` at RS ${data}+${parity ?? 0}`;
  const objects = objectsIn(health);
  const { available_bytes: available } = capacity;
  const figures = [
    ['Stored', capacity.used_bytes, storedText(health, parity)],
    ['Still fits', available, `of further ${objects}${code}, at most`],
  ] as const;
  const missing = nodes.length - capacity.nodes_reporting;
  const other = Math.max(0, capacity.raw_bytes - capacity.used_bytes - capacity.free_bytes);
  return [
    h(
      'dl',
      { class: 'figures' },
      figures.map(([name, bytes, about]) =>
        h(
          'div',
          {},
          h('dt', {}, name),
          h('dd', {}, h('strong', {}, bytes === undefined ? '–' : bytesText(bytes)), h('small', {}, about)),
        ),
      ),
    ),
    spaceBar(space),
    h(
      'small',
      {},
      `The disks are ${percentOf(space)} full, including ${bytesText(other)} of other files and reserved space.`,
      missing > 0 ? ` The sums leave out ${countText(missing, 'node')}.` : undefined,
    ),
    classTable(health),
  ];
}

function storedText(health: Health | undefined, parity = 0): string {
  const hasParity = parity > 0 || health?.storage_classes?.some((one) => one.parity_shards > 0) === true;
  return hasParity ? 'on the disks, with parity' : 'on the disks';
}

/** The totals count only what fits into the default class. */
function objectsIn(health: Health | undefined): string {
  return health?.storage_classes === undefined ? 'objects' : 'STANDARD objects';
}

function classTable(health: Health | undefined): Child {
  const classes = health?.storage_classes;
  return classes && stackedTable(CLASS_COLUMNS, classes.map(classRow), 'nodes');
}

function classRow(one: StorageClass): readonly Child[] {
  const { capacity, shares_disks_with: others, failures_tolerated: reads } = one;
  const layout = `RS ${one.data_shards}+${one.parity_shards} on ${one.disk_kind ?? 'all'} disks`;
  const sizes = [capacity?.usable_bytes, capacity?.available_bytes];
  return [
    h(
      'span',
      {},
      h('strong', {}, one.name),
      h('small', {}, one.pending === true ? `${layout}, pending` : layout),
    ),
    h('span', { class: `state ${CLASS_TONES[one.state]}` }, one.state.replace('-', ' ')),
    ...sizes.map((bytes) => (bytes === undefined ? '–' : bytesText(bytes))),
    h(
      'span',
      {},
      spaceCell(capacity && spaceOf({ ...capacity, capacity_bytes: capacity.raw_bytes })),
      others.length > 0 ? h('small', {}, `shared with ${others.join(', ')}`) : undefined,
    ),
    reads === undefined
      ? 'not known yet'
      : `${reads} for reads, ${one.write_failures_tolerated ?? 0} for writes`,
  ];
}

export function spaceCell(space: Space | undefined): Child {
  if (space === undefined) return '–';
  const { capacityBytes: all, filled } = space;
  const text =
    all === undefined ? `${percentOf(space)} full` : `${bytesText(all * filled)} of ${bytesText(all)}`;
  return h('span', { class: 'space' }, spaceBar(space), h('small', {}, text));
}

/** Shards are drawn solid, and whatever else occupies the file system pale. */
function spaceBar(space: Space): SVGElement {
  const segment = (kind: string, fraction: number): SVGElement =>
    svg('rect', { class: kind, width: `${(100 * fraction).toFixed(2)}%`, height: '100%' });
  const props = { role: 'img', 'aria-label': `${percentOf(space)} full` };
  return svg(
    'svg',
    { class: 'bar', ...props },
    segment('other', space.filled),
    segment('shards', space.shards),
  );
}

function percentOf({ filled }: Space): string {
  return `${Math.round(100 * filled)} %`;
}
