// The versions of one object, which the user can download, make current or delete.
//
// Invariant: a question describes the versions as the store lists them at the time of the click.

import { actionLink, ask, note } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { bytesText, countText, timeText } from '../format.ts';
import type { Rights } from '../rights.ts';
import { deleteObjects, versionsOf, type Entry, type Place } from '../s3.ts';
import type { Session } from '../session.ts';
import { makeCurrent } from './copy-object.ts';
import { downloadLink } from './downloads.ts';
import { replacementText, UNKNOWN_VERSIONING, versioningOf, type Versioning } from './versioning.ts';

export interface VersionsOptions {
  readonly session: Session;
  readonly place: Place;
  readonly rights: Rights;
  /** Called after the object was changed. */
  readonly changed: () => void;
}

const STATES: Readonly<Record<Versioning, string>> = {
  Enabled: 'Versioning is enabled.',
  Suspended: 'Versioning is suspended.',
  Off: 'Versioning is not enabled. You can enable it in the bucket settings.',
  Unknown: UNKNOWN_VERSIONING,
};

export async function versionList(options: VersionsOptions): Promise<Child> {
  const { session, place } = options;
  const versioning = await versioningOf(session, place.bucket);
  const state = h('p', { class: 'muted' }, STATES[versioning]);
  if (versioning === 'Off') return state;
  const { versions, isCut } = await versionsOf(session, place);
  const rest = isCut ? h('small', {}, `The newest ${countText(versions.length, 'version')}.`) : undefined;
  return [
    state,
    h(
      'table',
      {},
      h(
        'tbody',
        {},
        versions.map((version) => rowOf(options, version)),
      ),
    ),
    rest,
  ];
}

function rowOf(options: VersionsOptions, entry: Entry): HTMLElement {
  const { session, place, rights } = options;
  const { version, isLatest, isDeletion, bytes, modified } = entry;
  const download = h('a', { href: downloadLink(session, place, version), download: true }, 'Download');
  const restore = actionLink('Restore', () => confirmRestore(options, entry));
  const remove = actionLink(isDeletion ? 'Remove marker' : 'Delete', () => confirmRemoval(options, entry));
  return h(
    'tr',
    {},
    h('td', {}, timeText(modified), isLatest ? h('small', {}, ' current') : undefined),
    h('td', { class: 'number' }, isDeletion ? 'delete marker' : bytesText(bytes)),
    h(
      'td',
      { class: 'end' },
      isDeletion ? undefined : download,
      isDeletion || isLatest ? undefined : rights.offer(restore, 's3:PutObject'),
      rights.offer(remove, 's3:DeleteObjectVersion'),
    ),
  );
}

function versionText({ modified, bytes }: Entry): string {
  return `version of ${timeText(modified)} (${bytesText(bytes)})`;
}

async function confirmRestore({ session, place, changed }: VersionsOptions, entry: Entry): Promise<void> {
  const effect = replacementText(await versioningOf(session, place.bucket));
  const text = `A copy of the ${versionText(entry)} becomes the current object. ${effect}`;
  if (!(await ask({ title: 'Restore this version?', text, action: 'Restore', isHarmful: true }))) return;
  await makeCurrent(session, place, entry.version);
  changed();
  note('The version was restored.');
}

async function confirmRemoval({ session, place, changed }: VersionsOptions, entry: Entry): Promise<void> {
  const { versions } = await versionsOf(session, place);
  // An upload to a bucket whose versioning is suspended reuses the id `null`.
  const at = versions.findIndex(
    ({ version, modified }) => version === entry.version && modified === entry.modified,
  );
  if (at < 0) throw new Error('This version was deleted or replaced meanwhile.');
  const [what, title, action] = entry.isDeletion
    ? ['The delete marker', 'Remove the delete marker?', 'Remove']
    : [`The ${versionText(entry)}`, 'Delete this version?', 'Delete permanently'];
  const text = `${what} will be permanently deleted. ${effectOfRemoval(versions, at)}`;
  if (!(await ask({ title, text, action, isHarmful: true }))) return;
  const [problem] = await deleteObjects(session, place.bucket, [entry]);
  if (problem !== undefined) throw new Error(problem.reason);
  changed();
  note(`${what} was deleted.`);
}

function effectOfRemoval([current, previous]: readonly Entry[], at: number): string {
  const isDeleted = current?.isDeletion === true;
  if (at > 0) return isDeleted ? 'The object stays deleted.' : 'The current object does not change.';
  if (previous === undefined) return 'The object has no other version.';
  if (!previous.isDeletion) return `The ${versionText(previous)} becomes current again.`;
  return `The object ${isDeleted ? 'stays' : 'will be'} deleted, because the next older version is a delete marker.`;
}
