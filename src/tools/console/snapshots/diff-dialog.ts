// The dialog that lists the keys of a bucket that differ between a snapshot and another state.

import type { ReplyOf } from '../../../contracts/operations.ts';
import type { App } from '../app.ts';
import { attempt, openDialog } from '../dialog.ts';
import { button, fill, h, type Child } from '../dom.ts';
import { bytesText, countText, nameText, timeText } from '../format.ts';
import { describeFailure } from '../session.ts';
import {
  callSnapshots,
  listSnapshots,
  snapshotTitle,
  type Snapshot,
  type SnapshotBucket,
} from './snapshot-api.ts';
import { prefixField } from './snapshot-fields.ts';

type Page = ReplyOf<'DiffSnapshots'>;

const TONES: Readonly<Record<string, string>> = { Added: 'good', Deleted: 'bad' };

export async function openDiff(app: App, snapshot: Snapshot, bucket: SnapshotBucket): Promise<void> {
  const others = (await listSnapshots(app, { BucketName: bucket.Name })).filter(
    (other) => other.Number !== snapshot.Number,
  );
  if (bucket.Deleted === true && others.length === 0)
    throw new Error('The bucket was deleted and has no other snapshot to compare with.');
  const to = h(
    'select',
    {},
    bucket.Deleted === true ? undefined : h('option', { value: '' }, 'The bucket as it is now'),
    others.map((other) =>
      h('option', { value: String(other.Number) }, `${snapshotTitle(other)}, ${timeText(other.Created)}`),
    ),
  );
  const prefix = prefixField();
  const result = h('div');
  const compare = (): void => {
    const [From, To, Prefix] = [String(snapshot.Number), to.value || undefined, prefix.value()];
    const request = { BucketName: bucket.Name, From, To, Prefix };
    const fetchPage = (token: string | undefined): Promise<Page> =>
      callSnapshots(app, 'DiffSnapshots', { ...request, ContinuationToken: token });
    fill(result, changeList(fetchPage));
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    compare();
  };
  to.addEventListener('change', compare);
  const fields = h('div', { class: 'fields' }, h('label', {}, 'Compare with', to), prefix.content);
  const form = h('form', { submit }, fields, h('footer', {}, h('button', {}, 'Compare')));
  openDialog(`Changes in ${bucket.Name} since snapshot ${snapshot.Number}`, [form, result]);
  compare();
}

/** Shows the first page of changes, and each further one on request. */
function changeList(fetchPage: (token: string | undefined) => Promise<Page>): HTMLElement {
  const body = h('tbody');
  const state = h('p', { class: 'muted', role: 'status' });
  const more = button('Show more', () => attempt(load));
  const element = h('div', {}, h('table', { class: 'changes' }, body), state, more);
  let token: string | undefined;
  async function load(): Promise<void> {
    more.hidden = true;
    state.textContent = 'Loading …';
    try {
      let page: Page;
      // A page may be empty although more follow.
      do {
        page = await fetchPage(token);
        token = page.ContinuationToken;
      } while (page.Changes.length === 0 && token !== undefined && element.isConnected);
      body.append(...page.Changes.map(changeRow));
      const count = countText(body.childElementCount, 'change');
      state.textContent = token === undefined ? `${count}.` : `The first ${count}.`;
    } catch (error) {
      state.textContent = describeFailure(error);
    }
    more.hidden = token === undefined;
  }
  attempt(load);
  return element;
}

function changeRow({ Key, Type, Before, After }: Page['Changes'][number]): HTMLElement {
  const sizes = [Before, After].flatMap((version) =>
    version === undefined ? [] : [bytesText(version.Size)],
  );
  return keyRow(Type, TONES[Type] ?? 'careful', nameText(Key), sizes.join(' → '));
}

/** One row of a table of changes. `tone` is the colour of the `state` badge. */
export function keyRow(word: string, tone: string, key: Child, size = ''): HTMLElement {
  const badge = h('span', { class: `state ${tone}` }, word);
  return h('tr', {}, h('td', {}, badge), h('td', {}, key), h('td', { class: 'end muted' }, size));
}
