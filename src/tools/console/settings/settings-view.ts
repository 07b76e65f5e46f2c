// The settings page of a bucket.

import { addressOf, type App } from '../app.ts';
import { actionButton, actionLink, ask, attempt, later, note } from '../dialog.ts';
import { fill, h, type Child } from '../dom.ts';
import { nameText, timeText } from '../format.ts';
import { deleteAllVersions } from '../objects/deletions.ts';
import { setVersioning, UNKNOWN_VERSIONING, versioningOf } from '../objects/versioning.ts';
import { publicBadge } from '../public-access.ts';
import { Rights } from '../rights.ts';
import { abortUpload, deleteBucket, listUploads } from '../s3.ts';
import { CORS_FORM } from './cors-form.ts';
import { ENCRYPTION_FORM } from './encryption-form.ts';
import type { SettingForm } from './form-model.ts';
import { LIFECYCLE_FORM } from './lifecycle-form.ts';
import { OBJECT_LOCK_FORM } from './object-lock-form.ts';
import { policyEditor } from './policy-editor.ts';
import { PUBLIC_ACCESS_FORM } from './public-access-form.ts';
import { publishingButton } from './publishing.ts';
import { REPLICATION_FORM } from './replication-form.ts';
import { settingEditor } from './setting-editor.ts';
import { TAGS_FORM } from './tags-form.ts';

const GIB = 1024 ** 3;

export function settingsView(app: App, bucket: string): HTMLElement {
  const { session } = app;
  const back = h('a', { href: addressOf('bucket', bucket, '') }, bucket);
  const [badge, publishing, blocks, policy] = [h('span'), h('div'), h('div'), h('div')];
  const crumbs = [h('a', { href: '#buckets' }, 'Buckets'), ' / ', back, ' / Settings', badge];
  const rights = new Rights(session, { bucket });
  const editing = { session, owner: { bucket } };
  const showExposure = (): void => {
    fill(badge, publicBadge(session, bucket));
    fill(publishing, later(publishingButton(session, bucket, rights, showAccess), ''));
  };
  const showAccess = (): void => {
    showExposure();
    fill(blocks, settingEditor(PUBLIC_ACCESS_FORM, { ...editing, onSaved: showExposure }));
    fill(policy, policyEditor({ ...editing, onSaved: showExposure }));
  };
  showAccess();
  const formCard = (form: SettingForm, action: string, about: string): HTMLElement =>
    card(form.title, about, rights.editable(settingEditor(form, editing), action));
  return h(
    'section',
    { class: 'settings' },
    h('h1', { class: 'crumbs' }, crumbs),
    card(
      'Versions',
      'Versioning keeps overwritten and deleted objects.',
      rights.editable(later(versioning(app, bucket)), 's3:PutBucketVersioning'),
    ),
    app.cluster === undefined
      ? undefined
      : card('Quota', 'Limits on the size and the number of objects.', later(quota(app, bucket))),
    card(
      PUBLIC_ACCESS_FORM.title,
      'A policy or an ACL makes a bucket public, unless these blocks prevent that.',
      rights.editable([publishing, blocks], 's3:PutBucketPublicAccessBlock'),
    ),
    card('Policy', 'The bucket policy, as JSON.', rights.editable(policy, 's3:PutBucketPolicy')),
    formCard(LIFECYCLE_FORM, 's3:PutLifecycleConfiguration', 'Rules that delete objects automatically.'),
    formCard(
      OBJECT_LOCK_FORM,
      's3:PutBucketObjectLockConfiguration',
      'Protects new versions from deletion for a period. Requires versioning.',
    ),
    formCard(
      ENCRYPTION_FORM,
      's3:PutEncryptionConfiguration',
      'Every object is encrypted. A change applies to new objects only.',
    ),
    formCard(
      REPLICATION_FORM,
      's3:PutReplicationConfiguration',
      'Copies objects to a site that an operator has added. Requires versioning.',
    ),
    formCard(CORS_FORM, 's3:PutBucketCORS', 'The origins that may access this bucket from a browser.'),
    formCard(TAGS_FORM, 's3:PutBucketTagging', 'Names and values that describe the bucket.'),
    card(
      'Incomplete multipart uploads',
      'They take space until they are completed or removed.',
      rights.editable(later(unfinished(app, bucket)), 's3:AbortMultipartUpload'),
    ),
    removalCards(app, bucket, rights),
  );
}

function removalCards(app: App, bucket: string, rights: Rights): Child {
  const emptying = card(
    'Empty the bucket',
    'Deletes every object with all its versions.',
    emptyButton(app, bucket),
  );
  const removal = actionButton('Delete bucket', () => remove(app, bucket), { class: 'harmful' });
  return [
    rights.offer(emptying, 's3:DeleteObjectVersion', 's3:ListBucketVersions'),
    rights.offer(
      card('Delete the bucket', 'Only an empty bucket can be deleted.', removal),
      's3:DeleteBucket',
    ),
  ];
}

function card(title: string, about: string, content: Child): HTMLElement {
  const words = h('div', {}, h('h2', {}, title), h('p', { class: 'muted' }, about));
  return h('section', { class: 'card' }, words, h('div', {}, content));
}

const SUSPENSION = {
  title: 'Suspend versioning?',
  text: 'The versions that were written with versioning stay. Each name can have only one version that was written without it, and the next upload or deletion of that name destroys it. That includes objects from before versioning was enabled.',
  action: 'Suspend',
  isHarmful: true,
};

async function versioning({ session }: App, bucket: string): Promise<Child> {
  const stored = await versioningOf(session, bucket);
  if (stored === 'Unknown') return h('p', { class: 'muted' }, UNKNOWN_VERSIONING);
  let isEnabled = stored === 'Enabled';
  const box = h('input', { type: 'checkbox', checked: isEnabled });
  const change = async (): Promise<void> => {
    if (isEnabled && !(await ask(SUSPENSION))) return;
    await setVersioning(session, bucket, isEnabled ? 'Suspended' : 'Enabled');
    isEnabled = !isEnabled;
    note(isEnabled ? 'Versioning is enabled.' : 'Versioning is suspended.');
  };
  let isBusy = false;
  box.addEventListener('click', (event) => {
    if (isBusy) {
      event.preventDefault();
      return;
    }
    isBusy = true;
    attempt(() =>
      change().finally(() => {
        isBusy = false;
        box.checked = isEnabled;
      }),
    );
  });
  return h('label', { class: 'check' }, box, 'Enable versioning');
}

/** The shortest number of GiB that is stored as these bytes. */
function gibText(bytes: number): string {
  let decimals = 0;
  while (decimals < 10 && Math.round(Number((bytes / GIB).toFixed(decimals)) * GIB) !== bytes) decimals += 1;
  return (bytes / GIB).toFixed(decimals);
}

async function quota({ session }: App, bucket: string): Promise<Child> {
  const { buckets } = await session.admin('AdminUsage', { bucket });
  const { quota_bytes: bytes, quota_objects: objects } = buckets[0] ?? {};
  const size = h('input', {
    type: 'number',
    min: '0',
    max: String(Math.floor(Number.MAX_SAFE_INTEGER / GIB)),
    step: 'any',
    placeholder: 'any',
    value: bytes === undefined ? '' : gibText(bytes),
  });
  const count = h('input', {
    type: 'number',
    min: '0',
    max: String(Number.MAX_SAFE_INTEGER),
    placeholder: 'any',
    value: objects?.toString(),
  });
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
    const drop = async (): Promise<void> => {
      const text = `The parts of ${nameText(key)} will be deleted. If a client is still uploading it, that upload fails.`;
      if (!(await ask({ title: 'Remove the upload?', text, action: 'Remove', isHarmful: true }))) return;
      await abortUpload(session, { bucket, key }, id);
      row.remove();
    };
    const row = h(
      'tr',
      {},
      h('td', {}, nameText(key)),
      h('td', { class: 'muted' }, timeText(begun)),
      h('td', { class: 'end' }, actionLink('Remove', drop)),
    );
    return row;
  });
  return h('table', {}, h('tbody', {}, ...rows));
}

function emptyButton({ session }: App, bucket: string): HTMLElement {
  const label = 'Empty bucket';
  const show = (text: string): void => void (control.textContent = text);
  const control = actionButton(
    label,
    () => deleteAllVersions(session, { bucket, names: [''] }, show).finally(() => show(label)),
    { class: 'harmful' },
  );
  return control;
}

async function remove({ session }: App, bucket: string): Promise<void> {
  const text = `${bucket} and its settings will be permanently deleted.`;
  if (!(await ask({ title: 'Delete the bucket?', text, action: 'Delete', isHarmful: true }))) return;
  await deleteBucket(session, bucket);
  location.hash = '#buckets';
  note(`${bucket} was deleted.`);
}
