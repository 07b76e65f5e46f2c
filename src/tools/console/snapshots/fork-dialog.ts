// The dialog that makes a writable bucket from a snapshot, and shows the progress.

import { addressOf, type App } from '../app.ts';
import { note, openForm, openResult } from '../dialog.ts';
import { h } from '../dom.ts';
import { bytesText, countText } from '../format.ts';
import { holdWarning } from './hold-warning.ts';
import { callSnapshots, pagesOf, type SnapshotBucket } from './snapshot-api.ts';
import { textField } from './snapshot-fields.ts';

const HINT = 'The new bucket shares the data of the snapshot. To resume a fork, enter its name again.';

export function openFork(app: App, snapshot: number, source: SnapshotBucket): void {
  const name = textField('Name of the new bucket', HINT, {
    required: true,
    minlength: '3',
    maxlength: '63',
    autofocus: true,
    'data-errors': 'InvalidBucketName BucketAlreadyExists BucketAlreadyOwnedByYou',
    value: source.Deleted === true ? source.Name : '',
  });
  const state = h('p', { role: 'status' });
  openForm(`Fork ${source.Name} from snapshot ${snapshot}`, 'Fork', [name.content, state], async () => {
    const request = { Bucket: name.value(), SourceBucket: source.Name, Snapshot: String(snapshot) };
    const pages = pagesOf((token) =>
      callSnapshots(app, 'ForkBucket', { ...request, ContinuationToken: token }),
    );
    for await (const { Objects, Bytes, SourceDeleted, Lost = 0, Hold, ContinuationToken } of pages) {
      const totals = `${countText(Objects, 'object')}, ${bytesText(Bytes)}`;
      if (ContinuationToken === undefined) return () => finish(request.Bucket, totals, SourceDeleted, Lost);
      if (!state.isConnected) break;
      state.textContent = `${totals} so far. Keep this dialog open … ${holdWarning(Hold)}`;
    }
    throw new Error(`The fork was stopped. Fork to ${request.Bucket} again to resume it.`);
  });
}

function finish(bucket: string, totals: string, isSourceDeleted: boolean, lost: number): void {
  const text = `${bucket} has ${totals}.`;
  const lack = `It lacks ${countText(lost, 'object')} that the snapshot has lost.`;
  if (lost === 0) note(text);
  else openResult('The fork is incomplete', h('p', { class: 'caution' }, `${text} ${lack}`));
  if (isSourceDeleted) note('The source was deleted, so its default encryption was not inherited.', 'bad');
  location.hash = addressOf('bucket', bucket, '');
}
