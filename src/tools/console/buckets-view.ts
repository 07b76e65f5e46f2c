// The Buckets tab, which lists and creates buckets.

import { addressOf, type App } from './app.ts';
import { later, openForm } from './dialog.ts';
import { button, h, type Child } from './dom.ts';
import { checkbox, field, PLAIN } from './form-parts.ts';
import { bytesText, countText, dayText } from './format.ts';
import { publicBadge } from './public-access.ts';
import { Rights } from './rights.ts';
import { createBucket, listAllUsage, listBuckets, listUsage, type Bucket, type Usage } from './s3.ts';
import { isRefusal } from './session.ts';

export function bucketsView(app: App, account: string | undefined): HTMLElement {
  const make = button('New bucket', () => create(app), { class: 'primary' });
  const title = h(
    'div',
    { class: 'row' },
    h('h1', {}, 'Buckets'),
    new Rights(app.session).offer(make, 's3:CreateBucket'),
  );
  return h('section', {}, title, later(listOf(app, account)));
}

async function listOf(app: App, account: string | undefined): Promise<Child> {
  const found = await listBuckets(app.session, account).catch((error: unknown) => {
    const isOfAnother = account !== undefined && app.cluster === undefined;
    if (isOfAnother || !isRefusal(error, 'AccessDenied')) throw error;
    return undefined;
  });
  const shown = found?.account ?? account ?? '';
  const usage = await usageOf(app, shown);
  const accounts = [...new Set([shown, ...usage.map((bucket) => bucket.account)])].sort();
  const choice = accountChoice(accounts, shown);
  if (found?.buckets.length === 0 && choice !== undefined)
    return [choice, h('p', { class: 'empty' }, 'This account has no buckets. Choose another one above.')];
  if (found !== undefined) return [choice, bucketTable(app, found.buckets, usage)];
  // Operators, and callers that may list a bucket, can see its usage.
  const owned = usage.filter((bucket) => bucket.account === shown);
  const buckets = owned.map(({ bucket }) => ({ name: bucket, created: '' }));
  return [choice, buckets.length === 0 ? undefined : bucketTable(app, buckets, usage), nameForm()];
}

/** A node of an earlier release does not report usage. */
function usageOf({ session, cluster }: App, account: string): Promise<readonly Usage[]> {
  const usage = cluster === undefined ? listUsage(session, account) : listAllUsage(session);
  return usage.catch(() => []);
}

function bucketTable({ session }: App, buckets: readonly Bucket[], usage: readonly Usage[]): HTMLElement {
  if (buckets.length === 0) return h('p', { class: 'empty' }, 'There are no buckets yet.');
  const known = new Map(usage.map((bucket) => [bucket.bucket, bucket]));
  const numbers = known.size === 0 ? [] : ['Objects', 'Size'];
  const rows = buckets.map(({ name, created }) => {
    const cells = known.size === 0 ? [] : numbersOf(known.get(name));
    return h(
      'tr',
      {},
      h('td', {}, h('a', { href: addressOf('bucket', name, '') }, name), publicBadge(session, name)),
      ...cells.map((cell) => h('td', { class: 'number' }, cell)),
      h('td', { class: 'muted made' }, created === '' ? '–' : dayText(created)),
      h('td', { class: 'end' }, h('a', { href: addressOf('settings', name) }, 'Settings')),
    );
  });
  const names = ['Name', ...numbers].map((name) => h('th', { scope: 'col' }, name));
  const head = h('tr', {}, ...names, h('th', { scope: 'col', class: 'made' }, 'Created'), h('th'));
  const table = h('table', { class: 'buckets' }, h('thead', {}, head), h('tbody', {}, ...rows));
  return h('div', { class: 'card' }, table);
}

function numbersOf(usage: Usage | undefined): readonly Child[] {
  if (usage === undefined) return ['–', '–'];
  const { objects, bytes, quotaBytes: quota } = usage;
  const size = [bytesText(bytes), quota === undefined ? '' : ` of ${bytesText(quota)}`];
  return [objects.toLocaleString(), [...size, restOf(usage)]];
}

/** Older versions, unfinished uploads and snapshots take space, too. */
function restOf(usage: Usage): Child {
  const { versions, versionBytes, uploads, partBytes, snapshotObjects, snapshotBytes } = usage;
  const counts = [
    ...(versions === 0 ? [] : [countText(versions, 'old version')]),
    ...(uploads === 0 ? [] : [countText(uploads, 'open upload')]),
    ...(snapshotObjects === 0 ? [] : [`${snapshotObjects.toLocaleString()} in snapshots`]),
  ];
  if (counts.length === 0) return undefined;
  return h('small', {}, `and ${counts.join(', ')}: ${bytesText(versionBytes + partBytes + snapshotBytes)}`);
}

/** A key that may not list buckets may still use one. */
function nameForm(): Child {
  const input = h('input', { name: 'bucket', required: true, autocomplete: 'off' });
  const open = (event: Event): void => {
    event.preventDefault();
    location.hash = addressOf('bucket', input.value.trim(), '');
  };
  const label = h('label', {}, 'This access key cannot list buckets. Enter a bucket name:', input);
  return h('form', { class: 'card naming', submit: open }, label, h('button', { class: 'primary' }, 'Open'));
}

/** Operators whose key acts for every account look into the buckets of others, too. */
function accountChoice(accounts: readonly string[], shown: string): Child {
  if (accounts.length < 2) return undefined;
  const options = accounts.map((account) => h('option', { selected: account === shown }, account));
  const choice = h('select', {}, ...options);
  choice.addEventListener('change', () => (location.hash = addressOf('buckets', choice.value)));
  return h('label', { class: 'check' }, 'Account', choice);
}

function create({ session }: App): void {
  const errors = 'InvalidBucketName BucketAlreadyExists BucketAlreadyOwnedByYou';
  const name = h('input', {
    ...PLAIN,
    required: true,
    minlength: '3',
    maxlength: '63',
    autofocus: true,
    'data-errors': errors,
  });
  const lock = checkbox('Enable Object Lock');
  const fields = [field('Name', name, '3 to 63 lowercase letters, digits, dots and hyphens'), lock.content];
  openForm('New bucket', 'Create bucket', fields, async () => {
    await createBucket(session, name.value, lock.value());
    return () => (location.hash = addressOf('bucket', name.value, ''));
  });
}
