// The dialogs that ask for a name: new folder, copy and rename.

import { note, openForm } from '../dialog.ts';
import { h } from '../dom.ts';
import { requiredInput } from '../form-parts.ts';
import { FieldProblem } from '../form-problems.ts';
import { nameText } from '../format.ts';
import { snapshotNumberOf, type Place } from '../s3.ts';
import { isRefusal, type Session } from '../session.ts';
import { copyObject } from './copy-object.ts';
import { fileNameOf, keyProblem } from './object-names.ts';
import { askToReplace } from './overwrites.ts';

/** A folder is an empty object whose key ends in a slash. */
export function openNewFolder(session: Session, parent: Place, onChange: () => void): void {
  const name = requiredInput();
  openForm('New folder', 'Create folder', [h('label', {}, 'Name', name)], async () => {
    const folder = `${name.value.trim().replace(/\/$/, '')}/`;
    const problem = keyProblem(folder);
    if (problem !== undefined) throw new FieldProblem(name, problem);
    const place = { bucket: parent.bucket, key: parent.key + folder };
    await session
      .s3({ method: 'PUT', ...place, headers: { 'if-none-match': '*' }, body: '' })
      .catch((error: unknown) => {
        throw isRefusal(error, 'PreconditionFailed')
          ? new FieldProblem(name, 'This folder already exists.')
          : error;
      });
    return onChange;
  });
  name.focus();
}

const ABOUT = {
  Copy: 'The copy keeps metadata, tags and the KMS key. It does not keep older versions, locks or the ACL.',
  Rename:
    'The object is copied and then deleted. Older versions stay under the old name, and the ACL is reset.',
};

export function openCopy(
  session: Session,
  source: Place,
  action: keyof typeof ABOUT,
  onChange: () => void,
): void {
  const isReadOnly = snapshotNumberOf(source.bucket) !== undefined;
  const [bucket, name] = [
    requiredInput(isReadOnly ? '' : source.bucket, 'InvalidBucketName NoSuchBucket'),
    requiredInput(source.key),
  ];
  const deletesSource = action === 'Rename';
  const fields = [
    deletesSource ? undefined : h('label', {}, 'Bucket', bucket),
    h('label', {}, 'New name', name, h('small', {}, 'Slashes separate folders.')),
    h('small', {}, ABOUT[action]),
  ];
  openForm(`${action} object`, action, fields, async () => {
    const key = name.value.endsWith('/') ? name.value + fileNameOf(source.key) : name.value;
    const target = { bucket: bucket.value.trim(), key };
    const mayReplace = (): Promise<boolean> => askToReplace(session, target);
    const outcome = await copyObject(session, {
      source,
      target,
      deletesSource,
      mayReplace,
      nowMs: session.nowMs,
    });
    if (outcome.kind === 'cancelled') return undefined;
    return () => {
      onChange();
      if (outcome.kind === 'source-kept')
        note(`The object was copied, but the original was not deleted. ${outcome.reason}`, 'bad');
      else note(`${deletesSource ? 'Renamed' : 'Copied'} to ${nameText(key)}.`);
    };
  });
  name.focus();
  name.setSelectionRange(name.value.lastIndexOf('/') + 1, name.value.length);
}
