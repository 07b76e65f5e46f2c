// The dialog for one object: preview, download, copy, rename, presigned link, tags and versions.
//
// Invariant: the content of an object is never executed. Text is shown as text, and an image is shown in an
// <img> element with a media type that the console chooses.

import type { App } from '../app.ts';
import { ask, attempt, copyable, later, note, openDialog, type Dialog } from '../dialog.ts';
import { button, fill, h, type Child } from '../dom.ts';
import { bytesText, nameText, timeText } from '../format.ts';
import { deleteObjects, listVersions, snapshotNumberOf, type Entry } from '../s3.ts';
import type { Session } from '../session.ts';
import { settingEditor } from '../settings/setting-editor.ts';
import { TAGS_FORM } from '../settings/tags-form.ts';
import { headObject } from './copy-object.ts';
import { downloadLink } from './downloads.ts';
import { openCopy } from './name-dialogs.ts';

const PICTURES: ReadonlySet<string> = new Set([
  'image/avif',
  'image/gif',
  'image/jpeg',
  'image/png',
  'image/webp',
]);
const PICTURE_BYTES_MAX = 32 * 1024 * 1024;
const TEXT_BYTES_MAX = 64 * 1024;
const HOUR_S = 3600;
const LIVES: readonly (readonly [string, number])[] = [
  ['one hour', HOUR_S],
  ['one day', 24 * HOUR_S],
  ['seven days', 7 * 24 * HOUR_S],
];

interface Opened {
  readonly app: App;
  readonly bucket: string;
  readonly entry: Entry;
  /** The object is in a snapshot. */
  readonly isReadOnly: boolean;
  /** Called after the object was changed. */
  readonly changed: () => void;
}

export function openObject(app: App, bucket: string, entry: Entry, onChange: () => void): void {
  const content = h('div', { class: 'object' });
  const dialog: Dialog = openDialog(nameText(entry.key), [content]);
  const changed = (): void => {
    dialog.close();
    onChange();
  };
  const isReadOnly = snapshotNumberOf(bucket) !== undefined;
  const opened = { app, bucket, entry, isReadOnly, changed };
  fill(
    content,
    entry.isDeletion
      ? h('p', { class: 'muted' }, 'This object was deleted. Its older versions are below.')
      : present(opened),
    isReadOnly
      ? undefined
      : h('details', { open: entry.isDeletion }, h('summary', {}, 'Versions'), later(versions(opened))),
  );
}

function present(opened: Opened): Child {
  const { entry, app, bucket, isReadOnly, changed } = opened;
  const { session } = app;
  const place = { bucket, key: entry.key };
  const remove = (): void =>
    attempt(async () => {
      const text = `${nameText(entry.key)} will be permanently deleted, unless versioning is enabled.`;
      if (await ask({ title: 'Delete?', text, action: 'Delete', isHarmful: true })) await drop(opened, '');
    });
  return [
    h('p', { class: 'muted' }, `${bytesText(entry.bytes)}, changed ${timeText(entry.modified)}`),
    later(contentOf(opened), ''),
    h(
      'div',
      { class: 'row' },
      h('a', { class: 'button primary', href: downloadLink(session, place), download: true }, 'Download'),
      button('Copy to …', () => openCopy(session, place, 'Copy', changed)),
      isReadOnly
        ? undefined
        : [
            button('Rename', () => openCopy(session, place, 'Rename', changed)),
            button('Delete', remove, { class: 'harmful' }),
          ],
    ),
    shareForm(session, (lifeS) => session.shareLinkTo(bucket, entry.key, lifeS)),
    isReadOnly
      ? undefined
      : h('details', {}, h('summary', {}, 'Tags'), settingEditor(TAGS_FORM, { session, owner: place })),
  ];
}

function shareForm(session: Session, linkFor: (lifeS: number) => string): HTMLElement {
  const life = h(
    'select',
    {},
    ...LIVES.map(([text, seconds]) => h('option', { value: String(seconds) }, text)),
  );
  const place = h('div');
  const share = (event: Event): void => {
    event.preventDefault();
    const wantedMs = session.nowMs + Number(life.value) * 1000;
    const until = timeText(new Date(Math.min(wantedMs, session.expiresMs)).toISOString());
    const reason = wantedMs > session.expiresMs ? ', when your session ends' : '';
    const words = `Anyone with this link can read the object until ${until}${reason}.`;
    fill(place, copyable('Link', linkFor(Number(life.value))), h('small', {}, words));
  };
  const label = h('label', {}, 'Share for', life);
  return h(
    'form',
    { class: 'share', submit: share },
    h('div', { class: 'row' }, label, h('button', {}, 'Create link')),
    place,
  );
}

async function contentOf(opened: Opened): Promise<Child> {
  const { app, bucket, entry } = opened;
  const head = await headObject(app.session, { bucket, key: entry.key });
  const type = head.header('content-type');
  const rows = [['Type', type], ['ETag', entry.tag], ...head.metadata].map(([name = '', value = '']) => [
    h('dt', {}, name),
    h('dd', {}, value),
  ]);
  return [
    later(preview(opened, type.split(';')[0]?.trim().toLowerCase() ?? ''), ''),
    h('details', {}, h('summary', {}, 'Details'), h('dl', {}, ...rows)),
  ];
}

async function preview({ app: { session }, bucket, entry }: Opened, type: string): Promise<Child> {
  const { key, bytes } = entry;
  if (bytes === 0) return h('p', { class: 'muted' }, 'The object is empty.');
  if (PICTURES.has(type) && bytes <= PICTURE_BYTES_MAX) {
    const { blob } = await session.s3({ method: 'GET', bucket, key, as: 'blob' });
    return picture(new Blob([blob], { type }));
  }
  const headers = { range: `bytes=0-${TEXT_BYTES_MAX - 1}` };
  const { blob } = await session.s3({ method: 'GET', bucket, key, headers, as: 'blob' });
  const text = textOf(new Uint8Array(await blob.arrayBuffer()));
  if (text === undefined) return h('p', { class: 'muted' }, `No preview of ${type === '' ? 'this' : type}.`);
  const rest = bytes > TEXT_BYTES_MAX ? h('small', {}, `The first ${bytesText(TEXT_BYTES_MAX)}.`) : undefined;
  return [h('pre', { tabindex: '0' }, text), rest];
}

function picture(blob: Blob): HTMLElement {
  const address = URL.createObjectURL(blob);
  const free = (): void => URL.revokeObjectURL(address);
  return h('img', { class: 'preview', src: address, alt: '', load: free, error: free });
}

/** Returns undefined if the bytes are not text. The last character may be incomplete. */
function textOf(bytes: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: true });
    return text.includes('\0') ? undefined : text;
  } catch {
    return undefined;
  }
}

async function versions(opened: Opened): Promise<Child> {
  const { app, bucket, entry } = opened;
  const page = await listVersions(app.session, { bucket, prefix: entry.key });
  const own = page.entries.filter(({ key }) => key === entry.key);
  if (own.every(({ version }) => version === 'null' || version === ''))
    return h('p', { class: 'muted' }, 'Versioning is not enabled. You can enable it in the bucket settings.');
  return h('table', {}, h('tbody', {}, ...own.map((version) => versionRow(opened, version))));
}

function versionRow(opened: Opened, { version, isLatest, isDeletion, bytes, modified }: Entry): HTMLElement {
  const remove = (): void =>
    attempt(async () => {
      const text = isDeletion
        ? 'The object will be restored to its previous version.'
        : 'This version will be permanently deleted.';
      const action = isDeletion ? 'Restore' : 'Delete permanently';
      if (await ask({ title: `${action}?`, text, action, isHarmful: !isDeletion }))
        await drop(opened, version);
    });
  const word = isDeletion ? 'deleted' : bytesText(bytes);
  const { app, bucket, entry } = opened;
  const get = isDeletion
    ? undefined
    : h(
        'a',
        { href: downloadLink(app.session, { bucket, key: entry.key }, version), download: true },
        'Download',
      );
  return h(
    'tr',
    {},
    h('td', {}, timeText(modified), isLatest ? h('small', {}, ' now') : undefined),
    h('td', { class: 'number' }, word),
    h(
      'td',
      { class: 'end' },
      get,
      button(isDeletion && isLatest ? 'Restore' : 'Delete', remove, { class: 'link' }),
    ),
  );
}

async function drop({ app, bucket, entry, changed }: Opened, version: string): Promise<void> {
  const [problem] = await deleteObjects(app.session, bucket, [{ key: entry.key, version }]);
  if (problem !== undefined) throw new Error(problem);
  changed();
  note('Done.');
}
