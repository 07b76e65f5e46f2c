// Judges each storage class from the reports of the nodes: its capacity, and whether it takes writes.
//
// A node reports a class in the same terms as itself. With those figures in place of its own, the rules of
// the verdict give the failures that the class tolerates. Those figures cover the data that has the layout of
// the class. The re-encoder reports the data of the class that is still elsewhere.

import { sumOf } from '../../base/core/amounts.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { roomStateOf, type DiskRoom } from '../../storage/placement/pool-space.ts';
import { activeDisksOf, type ReportingNode } from '../../storage/placement/reported-space.ts';
import { capacityOf, hasBrokenDisk, takersOf } from './capacity.ts';
import { disksOf, roomAdvice } from './deleted-space.ts';
import { declareFindings, general, type Detection } from './findings.ts';
import { counted } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';

type Status = ReplyOf<'AdminStatus'>;
type ClassStatus = NonNullable<Status['storage_classes']>[number];
export type ClassHealth = NonNullable<ReplyOf<'AdminHealth'>['storage_classes']>[number];
type Tolerance = Pick<ClassHealth, 'failures_tolerated' | 'failures_tolerated_max'>;

const finding = declareFindings({
  'class-full': {
    severity: 'critical',
    meaning: 'A storage class refuses writes until you add a disk or delete objects.',
    remedy: 'You can also store new objects in another class.',
    check: 'disks',
  },
  'class-lacks-disks': {
    severity: 'critical',
    meaning: 'A storage class has fewer working disks than its code has shards.',
    remedy: 'Replace any disk that has failed.',
    check: 'disks',
  },
  'class-lower-parity': {
    severity: 'advice',
    meaning: 'Objects have less parity than the code of their storage class.',
    remedy:
      'The nodes restore it in the background, unless moves are paused or the class lacks room or disks.',
    check: 'redundancy',
  },
  'class-overflowing': {
    severity: 'warning',
    meaning: 'A storage class is full, and its new objects go to other disks.',
    remedy: 'The objects move to the class once you have made room.',
    check: 'disks',
  },
});

export interface ClassObservations {
  /** The nodes that may hold shards. */
  readonly holders: readonly NodeObservation[];
  readonly membership: ReplyOf<'AdminMembership'> | undefined;
  /** The verdict of the cluster, if every status were changed by `narrow`. */
  readonly toleranceWith: (narrow: (status: Status) => Status) => Tolerance;
}

/** The stored and the configured parity of each class, or of the node if it knows no classes. */
export function paritiesOf(status: Status): readonly Pick<Status, 'lowest_parity' | 'parity_shards'>[] {
  return status.storage_classes ?? [status];
}

/** Empty if no class is defined. */
export function classHealthsOf(observed: ClassObservations): readonly ClassHealth[] {
  const reports = observed.holders.flatMap(({ status }) => status?.storage_classes ?? []);
  const defined = reports.filter((one) => one === reports.find(({ name }) => name === one.name));
  const classes = defined.map((one) => healthOfClass(one, defined, observed));
  // Writers assume that a silent node has room, so they also overflow into a class whose nodes are down.
  const hasRoom = (name: string | undefined): boolean =>
    classes.some((one) => one.name === name && (one.state === 'ok' || one.state === 'nodes-down'));
  return classes.map((one) =>
    one.state === 'full' && hasRoom(one.overflow) ? { ...one, state: 'overflowing' } : one,
  );
}

function healthOfClass(
  own: ClassStatus,
  all: readonly ClassStatus[],
  { holders, membership, toleranceWith }: ClassObservations,
): ClassHealth {
  const { name, disk_kind: kind, data_shards, parity_shards, write_floor, overflow, pending } = own;
  const reportOf = (status: Status): ClassStatus | undefined =>
    status.storage_classes?.find((one) => one.name === name);
  const { underprotected, limitOf } = misplacedDataOf(name, holders);
  const narrow = (status: Status): Status => {
    const report = reportOf(status);
    if (report === undefined) return status;
    const { node_failures_tolerated: placed } = report;
    const limited = placed !== undefined && { node_failures_tolerated: Math.min(placed, limitOf(status)) };
    return { ...status, ...report, ...limited, storage_classes: [report] };
  };
  const narrowed = holders.map(({ id, status }) => ({
    id,
    status: status && reportOf(status) && narrow(status),
  }));
  const withDisks = narrowed.filter(({ status }) => status?.capacity_bytes !== 0);
  const broken = narrowed.filter((node) => !withDisks.includes(node) && hasBrokenDisk(node, kind));
  const asSilent = broken.map(({ id }) => ({ id, status: undefined }));
  const capacity = capacityOf([...withDisks, ...asSilent], membership, kind);
  const takers = takersOf(narrowed, membership);
  const reports = takers.flatMap(({ status }) => status?.storage_classes ?? []);
  const { failures_tolerated: reads, failures_tolerated_max: best } = toleranceWith(narrow);
  const width = data_shards + parity_shards;
  const shardsPerNode = Math.ceil(width / Math.max(1, withDisks.filter(({ status }) => status).length));
  const writes = toleranceWith((status) => forWrites(narrow(status), shardsPerNode)).failures_tolerated ?? 0;
  const state = stateOfDisks(width, takers, kind);
  const isObserved = sumOf(reports, ({ active_disks: disks }) => disks) >= width;
  const sharing = all.filter((other) => other !== own && sharesDisks(own, other));
  return {
    ...{ name, data_shards, parity_shards, write_floor },
    ...(kind !== undefined && { disk_kind: kind }),
    ...(overflow !== undefined && { overflow }),
    ...(pending === true && { pending }),
    state: state === 'ok' && !isObserved ? 'nodes-down' : state,
    ...(underprotected > 0 && { underprotected_objects: underprotected }),
    shares_disks_with: sharing.map((other) => other.name),
    ...(capacity && { capacity }),
    ...(reads !== undefined && {
      failures_tolerated: reads,
      write_failures_tolerated: Math.min(reads, writes),
    }),
    ...(best !== undefined && { failures_tolerated_max: best }),
  };
}

interface MisplacedData {
  readonly underprotected: number;
  /** The node failures that the data tolerates. */
  readonly limitOf: (status: Status) => number;
}

/** Every node counts that of the whole cluster. Until one has finished, any data may be of the class. */
function misplacedDataOf(name: string, holders: readonly NodeObservation[]): MisplacedData {
  const progress = holders.flatMap(({ status }) => status?.reencoding ?? []);
  const moves = progress.flatMap(({ classes = [] }) => classes).filter((one) => one.storage_class === name);
  const isCounting = progress.length > 0 && progress.every((one) => one.remaining_objects === undefined);
  const limit = Math.min(...moves.map(({ node_failures_tolerated: count = Infinity }) => count));
  return {
    underprotected: Math.max(0, ...moves.map(({ underprotected_objects: count = 0 }) => count)),
    limitOf: ({ node_failures_tolerated: ofAll = Infinity }) =>
      Math.min(limit, isCounting ? ofAll : Infinity),
  };
}

function sharesDisks({ disk_kind: one }: ClassStatus, { disk_kind: other }: ClassStatus): boolean {
  return one === undefined || other === undefined || one === other;
}

/** A node without a report may have any disks. The verdict counts it as failed, and names it. */
export function stateOfDisks(
  width: number,
  nodes: readonly ReportingNode[],
  kind?: string,
): ClassHealth['state'] {
  const rooms = nodes.map(({ id, domain, status }) => {
    const report = status?.storage_classes?.[0];
    const disks = activeDisksOf(status, kind);
    const full = (report ?? status)?.full_disks ?? 0;
    // A node only counts its full disks, which are those with the least room.
    const fullest = disks?.toSorted((a, b) => (a.room_bytes ?? 0) - (b.room_bytes ?? 0));
    const length = report?.active_disks ?? disks?.length ?? width;
    const diskAt = (at: number): DiskRoom => ({
      fileSystem: fullest?.[at]?.file_system,
      hasRoom: at >= full,
    });
    return { id, domain, disks: Array.from({ length }, (_, at) => diskAt(at)) };
  });
  return roomStateOf(width, rooms);
}

/** Makes the verdict count the failures that writes tolerate. For them, a node without room has failed. */
function forWrites(status: Status, shardsPerNode: number): Status {
  const { active_disks: active = 0, full_disks: full = 0 } = status.storage_classes?.[0] ?? {};
  const lacksRoom = full > 0 && active - full < shardsPerNode;
  const { write_failures_tolerated: failures = 0 } = status;
  return { ...status, node_failures_tolerated: failures, ...(lacksRoom && { ready: false }) };
}

/** What is wrong with a class, and the remedy. */
export function classFaultsOf(one: ClassHealth, nodes: readonly NodeObservation[]): readonly Detection[] {
  const { name, underprotected_objects: weak } = one;
  if (weak === undefined) return diskFaultsOf(one, nodes);
  const fault = `Storage class ${name} has ${counted(weak, 'object')} with less parity than its code.`;
  return [finding('class-lower-parity', [], fault), ...diskFaultsOf(one, nodes)];
}

function diskFaultsOf(one: ClassHealth, nodes: readonly NodeObservation[]): readonly Detection[] {
  const { name, state, disk_kind: kind, data_shards: k, parity_shards: m, write_floor: floor } = one;
  // The verdict names the nodes that are down.
  if (state === 'ok' || state === 'nodes-down') return [];
  const disks = kind === undefined ? 'disk' : `${kind} disk`;
  const add = `"predastore disk add PATH${kind === undefined ? '' : ` --kind ${kind}`}"`;
  // A node that was recovered without a surviving disk no longer knows the kind of its first one.
  const naming =
    kind === undefined
      ? ''
      : ` A disk without a kind counts after "predastore disk set DISK --kind ${kind}".`;
  const own = disksOf(nodes).filter((disk) => kind === undefined || disk.kind === kind);
  const makeRoom = `${roomAdvice(own)} For more room, add a disk with ${add}.`;
  const texts = {
    full: `is full: its writes are refused. ${makeRoom}`,
    overflowing: `is full, and its new objects are stored like ${one.overflow ?? ''} until it has room. ${makeRoom}`,
    'lacks-disks': `lacks disks: its code ${k}+${m} needs ${counted(k + m, `working ${disks}`)}, and writes fail with fewer than ${floor}. Add disks with ${add}.${naming}`,
  };
  return [finding(`class-${state}`, [], `Storage class ${name} ${texts[state]}`)];
}

/** Names the classes that limit the verdict, if others tolerate more. */
export function weakestClassLimits(classes: readonly ClassHealth[]): readonly Detection[] {
  const counts = classes.map(({ failures_tolerated_max: count = Infinity }) => count);
  const least = Math.min(...counts);
  if (counts.every((count) => count === least)) return [];
  const names = classes.filter((_, at) => counts[at] === least).map(({ name }) => name);
  return [general('layout', [], `The verdict is that of the weakest storage class: ${names.join(', ')}.`)];
}
