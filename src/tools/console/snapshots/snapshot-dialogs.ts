// The dialogs that create, lock and delete a snapshot.

import type { App } from '../app.ts';
import { actionLink, ask, note, openForm } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { countText, timeText } from '../format.ts';
import { callSnapshots, snapshotTitle, type Snapshot } from './snapshot-api.ts';
import { nameField, periodField, scopeField } from './snapshot-fields.ts';
import type { Offer } from './snapshot-rights.ts';

export const LOCK_WARNING = 'No one can shorten or remove a lock, not even an operator.';

/** `bucket` is preselected; without it, all buckets are. */
export function openCreate(app: App, bucket: string | undefined, onChange: () => void): void {
  const name = nameField('Name (optional)');
  const scope = scopeField(app, bucket === undefined ? undefined : [bucket]);
  openForm('New snapshot', 'Create snapshot', [name.content, scope.content], async () => {
    const request = { ...scope.value(), Name: name.value() || undefined };
    const snapshot = await callSnapshots(app, 'CreateSnapshot', request);
    return () => {
      note(`${snapshotTitle(snapshot)} has ${countText(snapshot.BucketCount, 'bucket')}.`);
      onChange();
    };
  });
}

export function isLocked({ session }: App, { LockedUntil: until }: Snapshot): boolean {
  return until !== undefined && Date.parse(until) > session.nowMs;
}

/** The buttons that lock and delete a snapshot. A tenant cannot change the snapshot of an operator. */
export function snapshotActions(app: App, snapshot: Snapshot, offer: Offer, onChange: () => void): Child {
  if (app.cluster === undefined && snapshot.Owner === 'operator')
    return h('small', {}, 'taken by an operator');
  const action = (label: 'Lock' | 'Delete', work: () => Promise<void> | void): HTMLElement =>
    offer(actionLink(label, work, `${label} snapshot ${snapshot.Number}`), `s3:Snapshot${label}`);
  return [
    action('Lock', () => openLock(app, snapshot, onChange)),
    isLocked(app, snapshot) ? undefined : action('Delete', () => remove(app, snapshot, onChange)),
  ];
}

function openLock(app: App, snapshot: Snapshot, onChange: () => void): void {
  const period = periodField('From now, for', undefined, { required: true, autofocus: true });
  const about = h('small', {}, 'A locked snapshot cannot be deleted. A lock can be extended.');
  openForm(`Lock snapshot ${snapshot.Number}`, 'Lock', [period.content, about], async () => {
    const until = new Date(app.session.nowMs + (period.value() ?? 0) * 1000).toISOString();
    const text = `${snapshotTitle(snapshot)} will keep its space until ${timeText(until)}. ${LOCK_WARNING}`;
    if (!(await ask({ title: 'Lock?', text, action: 'Lock', isHarmful: true }))) return undefined;
    await callSnapshots(app, 'LockSnapshot', { Snapshot: String(snapshot.Number), LockedUntil: until });
    return onChange;
  });
}

async function remove(app: App, snapshot: Snapshot, onChange: () => void): Promise<void> {
  const buckets = countText(snapshot.BucketCount, 'bucket');
  const hold = snapshot.HeldUntil === undefined ? '' : ' A restore or fork that still reads it will fail.';
  const text = `${snapshotTitle(snapshot)} has ${buckets}. Objects that only it holds will be permanently deleted.${hold}`;
  if (!(await ask({ title: 'Delete the snapshot?', text, action: 'Delete', isHarmful: true }))) return;
  await callSnapshots(app, 'DeleteSnapshot', { Snapshot: String(snapshot.Number) });
  note('The snapshot was deleted. Its space is reclaimed in the background.');
  onChange();
}
