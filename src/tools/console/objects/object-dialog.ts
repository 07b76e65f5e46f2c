// The dialog for one object: preview, download, copy, rename, presigned link, tags and versions.
//
// Invariant: the content of an object is never executed. Text is shown as text, and an image is shown in an
// <img> element with a media type that the console chooses.

import type { App } from '../app.ts';
import { actionButton, copyable, later, openDialog, type Dialog } from '../dialog.ts';
import { button, fill, h, type Child } from '../dom.ts';
import { bytesText, nameText, timeText } from '../format.ts';
import { Rights } from '../rights.ts';
import { snapshotNumberOf, type Entry } from '../s3.ts';
import type { Session } from '../session.ts';
import { settingEditor } from '../settings/setting-editor.ts';
import { TAGS_FORM } from '../settings/tags-form.ts';
import { headObject } from './copy-object.ts';
import { deleteSelected } from './deletions.ts';
import { downloadLink } from './downloads.ts';
import { openCopy } from './name-dialogs.ts';
import { versionList } from './version-list.ts';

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
  readonly rights: Rights;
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
  const rights = new Rights(app.session, { bucket, prefix: entry.key });
  const opened = { app, bucket, entry, isReadOnly, rights, changed };
  const versions = (): HTMLElement =>
    later(versionList({ session: app.session, place: { bucket, key: entry.key }, rights, changed }));
  fill(
    content,
    entry.isDeletion
      ? h('p', { class: 'muted' }, 'This object was deleted. Its older versions are below.')
      : present(opened),
    isReadOnly
      ? undefined
      : rights.offer(
          h('details', { open: entry.isDeletion }, h('summary', {}, 'Versions'), versions()),
          's3:ListBucketVersions',
        ),
  );
}

function present(opened: Opened): Child {
  const { entry, app, bucket, isReadOnly, rights, changed } = opened;
  const { session } = app;
  const place = { bucket, key: entry.key };
  const remove = async (): Promise<void> => {
    if (await deleteSelected(session, { bucket, names: [entry.key] })) changed();
  };
  const content = contentOf(opened);
  return [
    h('p', { class: 'muted' }, `${bytesText(entry.bytes)}, changed ${timeText(entry.modified)}`),
    later(
      content.then(({ view }) => view),
      '',
    ),
    h(
      'div',
      { class: 'row' },
      h('a', { class: 'button primary', href: downloadLink(session, place), download: true }, 'Download'),
      new Rights(session).offer(
        button('Copy to …', () => openCopy(session, place, 'Copy', changed)),
        's3:PutObject',
      ),
      isReadOnly
        ? undefined
        : [
            rights.offer(
              button('Rename', () => openCopy(session, place, 'Rename', changed)),
              's3:DeleteObject',
            ),
            rights.offer(actionButton('Delete', remove, { class: 'harmful' }), 's3:DeleteObject'),
          ],
    ),
    shareForm(session, async (lifeS) =>
      session.shareLinkTo(bucket, entry.key, lifeS, (await content).linkQuery),
    ),
    isReadOnly
      ? undefined
      : h(
          'details',
          {},
          h('summary', {}, 'Tags'),
          rights.editable(settingEditor(TAGS_FORM, { session, owner: place }), 's3:PutObjectTagging'),
        ),
  ];
}

function shareForm(session: Session, linkFor: (lifeS: number) => Promise<string>): HTMLElement {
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
    fill(
      place,
      later(linkFor(Number(life.value)).then((link) => [copyable('Link', link), h('small', {}, words)])),
    );
  };
  const label = h('label', {}, 'Share for', life);
  return h(
    'form',
    { class: 'share', submit: share },
    h('div', { class: 'row' }, label, h('button', {}, 'Create link')),
    place,
  );
}

interface Content {
  readonly view: Child;
  /** What a shared link adds to the request. */
  readonly linkQuery: Readonly<Record<string, string>>;
}

async function contentOf(opened: Opened): Promise<Content> {
  const { app, bucket, entry } = opened;
  const head = await headObject(app.session, { bucket, key: entry.key });
  const type = head.header('content-type');
  const rows = [['Type', type], ['ETag', entry.tag], ...head.metadata].map(([name = '', value = '']) => [
    h('dt', {}, name),
    h('dd', {}, value),
  ]);
  const shown = preview(opened, type.split(';')[0]?.trim().toLowerCase() ?? '');
  // Without a charset, browsers show UTF-8 as if it were a legacy encoding.
  const isUtf8 = /^text\/[^;]+$/i.test(type) && (await shown).isText;
  return {
    view: [
      later(
        shown.then(({ view }) => view),
        '',
      ),
      h('details', {}, h('summary', {}, 'Details'), h('dl', {}, ...rows)),
    ],
    linkQuery: isUtf8 ? { 'response-content-type': `${type}; charset=utf-8` } : {},
  };
}

async function preview(
  { app: { session }, bucket, entry }: Opened,
  type: string,
): Promise<{ readonly view: Child; readonly isText: boolean }> {
  const { key, bytes } = entry;
  if (bytes === 0) return { view: h('p', { class: 'muted' }, 'The object is empty.'), isText: false };
  if (PICTURES.has(type) && bytes <= PICTURE_BYTES_MAX) {
    const { blob } = await session.s3({ method: 'GET', bucket, key, as: 'blob' });
    return { view: picture(new Blob([blob], { type })), isText: false };
  }
  const headers = { range: `bytes=0-${TEXT_BYTES_MAX - 1}` };
  const { blob } = await session.s3({ method: 'GET', bucket, key, headers, as: 'blob' });
  const text = textOf(new Uint8Array(await blob.arrayBuffer()));
  if (text === undefined)
    return {
      view: h('p', { class: 'muted' }, `No preview of ${type === '' ? 'this' : type}.`),
      isText: false,
    };
  const rest = bytes > TEXT_BYTES_MAX ? h('small', {}, `The first ${bytesText(TEXT_BYTES_MAX)}.`) : undefined;
  return { view: [h('pre', { tabindex: '0' }, text), rest], isText: true };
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
