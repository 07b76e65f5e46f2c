// The settings page of a bucket.

import { addressOf, type App } from '../app.ts';
import { ask, attempt, later, note } from '../dialog.ts';
import { button, fill, h, type Child } from '../dom.ts';
import { nameText, timeText } from '../format.ts';
import { publicBadge } from '../public-access.ts';
import { abortUpload, deleteBucket, listUploads } from '../s3.ts';
import { parseXml, textIn, xml, xmlText } from '../xml.ts';
import { CORS_FORM } from './cors-form.ts';
import { ENCRYPTION_FORM } from './encryption-form.ts';
import type { SettingForm } from './form-model.ts';
import { LIFECYCLE_FORM } from './lifecycle-form.ts';
import { OBJECT_LOCK_FORM } from './object-lock-form.ts';
import { policyEditor } from './policy-editor.ts';
import { PUBLIC_ACCESS_FORM } from './public-access-form.ts';
import { REPLICATION_FORM } from './replication-form.ts';
import { settingEditor } from './setting-editor.ts';
import { TAGS_FORM } from './tags-form.ts';

const GIB = 1024 ** 3;

export function settingsView(app: App, bucket: string): HTMLElement {
  const { session } = app;
  const back = h('a', { href: addressOf('bucket', bucket, '') }, bucket);
  const badge = h('span', {}, publicBadge(session, bucket));
  const crumbs = [h('a', { href: '#buckets' }, 'Buckets'), ' / ', back, ' / Settings', badge];
  const editing = { session, owner: { bucket } };
  const editingAccess = { ...editing, onSaved: () => fill(badge, publicBadge(session, bucket)) };
  const formCard = (form: SettingForm, about: string, options = editing): HTMLElement =>
    card(form.title, about, settingEditor(form, options));
  return h(
    'section',
    { class: 'settings' },
    h('h1', { class: 'crumbs' }, crumbs),
    card('Versions', 'Versioning keeps overwritten and deleted objects.', later(versioning(app, bucket))),
    app.cluster === undefined
      ? undefined
      : card('Quota', 'Limits on the size and the number of objects.', later(quota(app, bucket))),
    formCard(
      PUBLIC_ACCESS_FORM,
      'Only a policy or an ACL makes a bucket public. These settings prevent that.',
      editingAccess,
    ),
    card('Policy', 'The bucket policy, as JSON.', policyEditor(editingAccess)),
    formCard(LIFECYCLE_FORM, 'Rules that delete objects automatically.'),
    formCard(OBJECT_LOCK_FORM, 'Protects new versions from deletion for a period. Requires versioning.'),
    formCard(ENCRYPTION_FORM, 'Every object is encrypted. A change applies to new objects only.'),
    formCard(REPLICATION_FORM, 'Copies objects to a site that an operator has added. Requires versioning.'),
    formCard(CORS_FORM, 'The origins that may access this bucket from a browser.'),
    formCard(TAGS_FORM, 'Names and values that describe the bucket.'),
    card(
      'Incomplete multipart uploads',
      'They take space until they are completed or removed.',
      later(unfinished(app, bucket)),
    ),
    card(
      'Delete the bucket',
      'Only an empty bucket can be deleted.',
      button('Delete bucket', () => remove(app, bucket), { class: 'harmful' }),
    ),
  );
}

function card(title: string, about: string, content: Child): HTMLElement {
  const words = h('div', {}, h('h2', {}, title), h('p', { class: 'muted' }, about));
  return h('section', { class: 'card' }, words, h('div', {}, content));
}

async function versioning({ session }: App, bucket: string): Promise<Child> {
  const query = { versioning: '' };
  const { text } = await session.s3({ method: 'GET', bucket, query });
  const box = h('input', { type: 'checkbox', checked: textIn(parseXml(text), 'Status') === 'Enabled' });
  box.addEventListener('change', () =>
    attempt(async () => {
      const status = box.checked ? 'Enabled' : 'Suspended';
      const body = xmlText(xml('VersioningConfiguration', [xml('Status', status)]));
      try {
        await session.s3({ method: 'PUT', bucket, query, body });
      } catch (error) {
        box.checked = !box.checked;
        throw error;
      }
      note(box.checked ? 'Versioning is enabled.' : 'Versioning is suspended. Existing versions are kept.');
    }),
  );
  return h('label', { class: 'check' }, box, 'Enable versioning');
}

async function quota({ session }: App, bucket: string): Promise<Child> {
  const { buckets } = await session.admin('AdminUsage', { bucket });
  const { quota_bytes: bytes, quota_objects: objects } = buckets[0] ?? {};
  const size = h('input', {
    type: 'number',
    min: '0',
    step: 'any',
    placeholder: 'any',
    value: bytes === undefined ? '' : String(bytes / GIB),
  });
  const count = h('input', { type: 'number', min: '0', placeholder: 'any', value: objects?.toString() });
  const save = (event: Event): void => {
    event.preventDefault();
    attempt(async () => {
      await session.admin('AdminSetQuota', {
        bucket,
        ...(size.value !== '' && { quota_bytes: Math.round(Number(size.value) * GIB) }),
        ...(count.value !== '' && { quota_objects: Number(count.value) }),
      });
      note('Saved.');
    });
  };
  const fields = [h('label', {}, 'GiB', size), h('label', {}, 'Objects and versions', count)];
  return h('form', { class: 'inline', submit: save }, ...fields, h('button', { class: 'primary' }, 'Save'));
}

async function unfinished({ session }: App, bucket: string): Promise<Child> {
  const uploads = await listUploads(session, bucket, '');
  if (uploads.length === 0) return h('p', {}, 'There are none.');
  const rows = uploads.map(({ key, id, begun }) => {
    const drop = (): void =>
      attempt(async () => {
        await abortUpload(session, { bucket, key }, id);
        row.remove();
      });
    const row = h(
      'tr',
      {},
      h('td', {}, nameText(key)),
      h('td', { class: 'muted' }, timeText(begun)),
      h('td', { class: 'end' }, button('Remove', drop, { class: 'link' })),
    );
    return row;
  });
  return h('table', {}, h('tbody', {}, ...rows));
}

function remove({ session }: App, bucket: string): void {
  attempt(async () => {
    const question = {
      title: 'Delete the bucket?',
      text: `${bucket} and its settings will be permanently deleted.`,
    };
    if (!(await ask({ ...question, action: 'Delete', isHarmful: true }))) return;
    await deleteBucket(session, bucket);
    location.hash = '#buckets';
    note(`${bucket} was deleted.`);
  });
}
