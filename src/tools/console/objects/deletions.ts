// Deletes selected objects, or all their versions, after counting them and asking the user.
//
// Invariant: only what was counted for the question is deleted.

import { ask, note } from '../dialog.ts';
import { countText, nameText } from '../format.ts';
import { deleteObjects, type Entry, type ObjectToDelete } from '../s3.ts';
import type { Session } from '../session.ts';
import { isFolder, objectsIn, versionsIn, type Selection } from './selection.ts';
import { deletionText, versioningOf } from './versioning.ts';

const DELETIONS_MAX = 100_000;
const THERE_ARE_MORE = ' There are more, so repeat this afterwards.';

type Progress = (text: string) => void;
type Problems = Awaited<ReturnType<typeof deleteObjects>>;

/** Returns false if the user has cancelled. */
export async function deleteSelected(
  session: Session,
  { bucket, names }: Selection,
  onProgress: Progress = () => undefined,
): Promise<boolean> {
  onProgress('Counting …');
  const inFolders = await objectsIn(session, { bucket, names: names.filter(isFolder) }, DELETIONS_MAX);
  const keys = [...names.filter((name) => !isFolder(name)), ...inFolders.map(({ key }) => key)];
  if (keys.length === 0)
    throw new Error('These objects are deleted already. "Delete all versions" removes what is left.');
  const what = keys.length === 1 ? nameText(keys[0] ?? '') : countText(keys.length, 'object');
  const more = inFolders.length > DELETIONS_MAX ? THERE_ARE_MORE : '';
  const text = deletionText(await versioningOf(session, bucket), what) + more;
  if (!(await ask({ title: 'Delete?', text, action: 'Delete', isHarmful: true }))) return false;
  const problems = await deleteAll(
    session,
    bucket,
    keys.map((key) => ({ key })),
    onProgress,
  );
  report(problems, `${countText(keys.length, 'object')} deleted.`);
  return true;
}

export async function deleteAllVersions(
  session: Session,
  selection: Selection,
  onProgress: Progress,
): Promise<void> {
  const { bucket } = selection;
  onProgress('Counting …');
  const found = await versionsIn(session, selection, DELETIONS_MAX);
  if (found.length === 0) {
    note('There is nothing to delete.');
    return;
  }
  const isCut = found.length > DELETIONS_MAX;
  const versions = found.filter(({ isDeletion }) => !isDeletion);
  const markers = found.filter(({ isDeletion }) => isDeletion);
  const names = countText(new Set(found.map(({ key }) => key)).size, 'name');
  const counts = `${countText(versions.length, 'version')} and ${countText(markers.length, 'delete marker')}`;
  const text = `${counts} of ${names} in ${bucket} will be permanently deleted. Versioning cannot bring them back.${isCut ? THERE_ARE_MORE : ''}`;
  if (!(await ask({ title: 'Delete all versions?', text, action: 'Delete permanently', isHarmful: true })))
    return;
  const problems = await deleteAll(session, bucket, versions.toReversed(), onProgress);
  // Without its marker, a version that stays would become the current object again.
  const remaining = new Set([...problems.map(({ key }) => key), ...(isCut ? [found.at(-1)?.key] : [])]);
  const isFree = ({ key }: Entry): boolean => !remaining.has(key);
  const others = await deleteAll(session, bucket, markers.filter(isFree), onProgress);
  report(
    [...problems, ...others],
    isCut ? `Some versions were deleted.${THERE_ARE_MORE}` : `${counts} deleted.`,
  );
}

function deleteAll(
  session: Session,
  bucket: string,
  all: readonly ObjectToDelete[],
  onProgress: Progress,
): Promise<Problems> {
  return deleteObjects(session, bucket, all, (done) =>
    onProgress(`Deleted ${done.toLocaleString()} of ${all.length.toLocaleString()} …`),
  );
}

function report(problems: Problems, success: string): void {
  const [first] = problems;
  if (first === undefined) note(success);
  else
    note(
      `${problems.length.toLocaleString()} could not be deleted. ${nameText(first.key)}: ${first.reason}`,
      'bad',
    );
}
