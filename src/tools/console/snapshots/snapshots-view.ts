// The Snapshots tab: the list with schedules and retained space, and the page of one snapshot.

import { addressOf, type App } from '../app.ts';
import { actionLink, later } from '../dialog.ts';
import { button, fill, h, type Child } from '../dom.ts';
import { bytesText, countText, timeText } from '../format.ts';
import { Rights } from '../rights.ts';
import { listAllUsage, listUsage } from '../s3.ts';
import { stackedTable } from '../table.ts';
import { openDiff } from './diff-dialog.ts';
import { openFork } from './fork-dialog.ts';
import { openRestore } from './restore-dialog.ts';
import { openSchedule, scheduleTable } from './schedules.ts';
import { listSnapshots, snapshotTitle, type Snapshot, type SnapshotBucket } from './snapshot-api.ts';
import { isLocked, openCreate, snapshotActions } from './snapshot-dialogs.ts';
import { snapshotOffer, type Offer } from './snapshot-rights.ts';

const ROWS_PER_STEP = 100;
const NAMES_SHOWN_MAX = 3;

function listLink(): HTMLElement {
  return h('a', { href: '#snapshots' }, 'Snapshots');
}

/** With `bucket`, only the snapshots of that bucket are listed. */
export function snapshotsView(app: App, bucket: string | undefined): HTMLElement {
  const [list, schedules, space] = [h('div'), h('div'), h('div')];
  const offer = snapshotOffer(app, bucket);
  const reload = (): void => {
    fill(list, later(snapshotTable(app, bucket, offer, reload)));
    fill(schedules, later(scheduleTable(app, offer, reload)));
    fill(space, later(spaceTable(app)));
  };
  reload();
  const title =
    bucket === undefined
      ? h('h1', {}, 'Snapshots')
      : h('h1', { class: 'crumbs' }, listLink(), ` / ${bucket}`);
  const create = button('New snapshot', () => openCreate(app, bucket, reload), { class: 'primary' });
  const schedule = button('New schedule', () => openSchedule(app, undefined, reload));
  return h(
    'section',
    { class: 'snapshots' },
    h('div', { class: 'row' }, title, offer(create, 's3:SnapshotCreate')),
    list,
    h(
      'section',
      { class: 'card' },
      h('div', { class: 'row' }, h('h2', {}, 'Schedules'), offer(schedule, 's3:SnapshotSchedule')),
      schedules,
    ),
    h('section', { class: 'card' }, h('h2', {}, 'Space'), space),
  );
}

async function snapshotTable(
  app: App,
  bucket: string | undefined,
  offer: Offer,
  reload: () => void,
): Promise<Child> {
  const snapshots = await listSnapshots(app, { BucketName: bucket });
  if (snapshots.length === 0) return h('p', { class: 'empty' }, 'There are no snapshots yet.');
  const columns = ['Snapshot', 'Created', 'Buckets', 'Locked until', ''];
  return growingTable(columns, snapshots, (snapshot) => [
    h(
      'span',
      {},
      h('a', { href: addressOf('snapshot', String(snapshot.Number)) }, snapshotTitle(snapshot)),
      h('small', {}, originOf(app, snapshot)),
    ),
    timeText(snapshot.Created),
    bucketsText(snapshot),
    isLocked(app, snapshot) ? timeText(snapshot.LockedUntil ?? '') : '–',
    snapshotActions(app, snapshot, offer, reload),
  ]);
}

function originOf(
  { cluster }: App,
  { Owner: owner, Schedule: schedule, HeldUntil: until }: Snapshot,
): string {
  const whose = cluster === undefined || owner === 'operator' ? [] : [`account ${owner}`];
  const hold = until === undefined ? [] : [`held for a restore or fork until ${timeText(until)}`];
  return [...whose, ...(schedule === undefined ? [] : [`schedule ${schedule}`]), ...hold].join(', ');
}

function bucketsText({ Buckets: buckets }: Snapshot): string {
  if (buckets.length > NAMES_SHOWN_MAX) return countText(buckets.length, 'bucket');
  return buckets.map(({ Name }) => Name).join(', ');
}

/** A table in a card that shows more rows on request. */
function growingTable<Item>(
  columns: readonly string[],
  items: readonly Item[],
  rowOf: (item: Item) => readonly Child[],
): HTMLElement {
  const place = h('div');
  let count = 0;
  const grow = (): void => {
    count += ROWS_PER_STEP;
    fill(place, stackedTable(columns, items.slice(0, count).map(rowOf)));
    more.hidden = count >= items.length;
  };
  const more = button('Show more', grow);
  grow();
  return h('div', { class: 'card' }, place, more);
}

async function spaceTable({ session, cluster }: App): Promise<Child> {
  const usage = await (cluster === undefined ? listUsage(session, '') : listAllUsage(session));
  const retaining = usage.filter(({ snapshotObjects }) => snapshotObjects > 0);
  if (retaining.length === 0)
    return h('p', { class: 'muted' }, 'Snapshots take no space until objects are overwritten or deleted.');
  const bytes = retaining.reduce((sum, { snapshotBytes }) => sum + snapshotBytes, 0);
  const rows = retaining
    .toSorted((one, other) => other.snapshotBytes - one.snapshotBytes)
    .map(({ bucket, deletedBucket, snapshotObjects, snapshotBytes }) => [
      h('span', {}, deletedBucket ?? bucket, deletedBadge(deletedBucket !== undefined)),
      snapshotObjects.toLocaleString(),
      bytesText(snapshotBytes),
    ]);
  const about = `Snapshots retain ${bytesText(bytes)} of overwritten and deleted objects, which count towards quotas.`;
  return [h('p', { class: 'muted' }, about), stackedTable(['Bucket', 'Objects', 'Size'], rows)];
}

function deletedBadge(isDeleted: boolean): Child {
  return isDeleted ? [' ', h('span', { class: 'state careful' }, 'deleted')] : undefined;
}

/** The page of one snapshot, with what can be done with each of its buckets. */
export function snapshotView(app: App, number: string): HTMLElement {
  const content = listSnapshots(app, { Snapshot: number }).then(([snapshot]): Child => {
    if (snapshot === undefined)
      return h('p', { class: 'empty' }, 'This key may list no bucket of the snapshot.');
    const lock = isLocked(app, snapshot)
      ? ` It is locked until ${timeText(snapshot.LockedUntil ?? '')}.`
      : '';
    return [
      h(
        'p',
        { class: 'muted' },
        `${snapshotTitle(snapshot)} was taken on ${timeText(snapshot.Created)}.${lock}`,
      ),
      growingTable(['Bucket', 'Read-only name', ''], snapshot.Buckets, (bucket) =>
        bucketRow(app, snapshot, bucket),
      ),
    ];
  });
  const title = h('h1', { class: 'crumbs' }, listLink(), ` / Snapshot ${number}`);
  return h('section', { class: 'snapshots' }, title, later(content));
}

function bucketRow(app: App, snapshot: Snapshot, bucket: SnapshotBucket): readonly Child[] {
  const isDeleted = bucket.Deleted === true;
  const offer = snapshotOffer(app, isDeleted ? undefined : bucket.Name);
  const action = (label: string, needed: string, work: () => Promise<void> | void): HTMLElement =>
    offer(actionLink(label, work, `${label} ${bucket.Name}`), needed);
  // Objects are read through S3, where an operator's key reaches only its own account.
  const browse = new Rights(app.session, { bucket: bucket.Alias }).offer(
    h('a', { href: addressOf('bucket', bucket.Alias, ''), 'aria-label': `Browse ${bucket.Name}` }, 'Browse'),
    's3:ListBucket',
  );
  return [
    h('span', {}, bucket.Name, deletedBadge(isDeleted)),
    h('code', {}, bucket.Alias),
    [
      browse,
      action('Compare', 's3:ListSnapshotChanges', () => openDiff(app, snapshot, bucket)),
      isDeleted
        ? undefined
        : action('Restore', 's3:SnapshotRestore', () => openRestore(app, snapshot.Number, bucket.Name)),
      action('Fork', 's3:SnapshotFork', () => openFork(app, snapshot.Number, bucket)),
    ],
  ];
}
