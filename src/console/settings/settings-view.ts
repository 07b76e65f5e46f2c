// Shows and edits the settings of a bucket. Complex settings are edited as their S3 document.

import { addressOf, type App } from '../app.ts';
import { ask, attempt, later, note } from '../dialog.ts';
import { button, h, type Child } from '../dom.ts';
import { nameText, timeText } from '../format.ts';
import { abortUpload, deleteBucket, listUploads } from '../s3.ts';
import { Refusal } from '../session.ts';
import { elements, parseXml, prettyXml, textIn, xml } from '../xml.ts';

const GIB = 1024 ** 3;

interface Setting {
  readonly title: string;
  readonly about: string;
  /** Name of the sub-resource. */
  readonly name: string;
  /** What to begin with where nothing is set. */
  readonly example: string;
  readonly isJson?: true;
  readonly isLasting?: true;
}

const SETTINGS: readonly Setting[] = [
  {
    title: 'Policy',
    about: 'The bucket policy, as JSON.',
    name: 'policy',
    isJson: true,
    example: `{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Allow",
    "Principal": "*",
    "Action": "s3:GetObject",
    "Resource": "arn:aws:s3:::{bucket}/public/*"
  }]
}`,
  },
  {
    title: 'Lifecycle',
    about: 'Rules that delete objects automatically.',
    name: 'lifecycle',
    example: `<LifecycleConfiguration>
  <Rule>
    <ID>old logs</ID>
    <Filter><Prefix>logs/</Prefix></Filter>
    <Status>Enabled</Status>
    <Expiration><Days>30</Days></Expiration>
  </Rule>
</LifecycleConfiguration>`,
  },
  {
    title: 'CORS',
    about: 'The origins that may access this bucket from a browser.',
    name: 'cors',
    example: `<CORSConfiguration>
  <CORSRule>
    <AllowedOrigin>https://www.example.com</AllowedOrigin>
    <AllowedMethod>GET</AllowedMethod>
  </CORSRule>
</CORSConfiguration>`,
  },
  {
    title: 'Lock',
    about:
      'How long new objects can be neither changed nor deleted. The bucket must have Object Lock enabled.',
    name: 'object-lock',
    isLasting: true,
    example: `<ObjectLockConfiguration>
  <ObjectLockEnabled>Enabled</ObjectLockEnabled>
  <Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>30</Days></DefaultRetention></Rule>
</ObjectLockConfiguration>`,
  },
];

export function settingsView(app: App, bucket: string): HTMLElement {
  const back = h('a', { href: addressOf('bucket', bucket, '') }, bucket);
  const title = h(
    'h1',
    { class: 'crumbs' },
    h('a', { href: '#buckets' }, 'Buckets'),
    ' / ',
    back,
    ' / Settings',
  );
  return h(
    'section',
    { class: 'settings' },
    title,
    card('Versions', 'Versioning keeps overwritten and deleted objects.', later(versioning(app, bucket))),
    app.cluster === undefined
      ? undefined
      : card('Quota', 'Limits on the size and the number of objects.', later(quota(app, bucket))),
    card('Tags', 'One on each line: name = value.', later(tags(app, bucket))),
    ...SETTINGS.map((setting) =>
      card(setting.title, setting.about, later(documentForm(app, bucket, setting))),
    ),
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
      const body = xml('VersioningConfiguration', [xml('Status', status)]).text;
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

async function tags({ session }: App, bucket: string): Promise<Child> {
  const query = { tagging: '' };
  const { text } = await existing(session.s3({ method: 'GET', bucket, query }));
  const set = text === '' ? undefined : elements(parseXml(text), 'TagSet')[0];
  const lines =
    set === undefined
      ? []
      : elements(set, 'Tag').map((tag) => `${textIn(tag, 'Key')} = ${textIn(tag, 'Value')}`);
  const save = async (typed: string): Promise<void> => {
    const pairs = typed
      .split('\n')
      .filter((line) => line.trim() !== '')
      .map(pairIn);
    const list = pairs.map(([key, value]) => xml('Tag', [xml('Key', key), xml('Value', value)]));
    if (pairs.length === 0) await session.s3({ method: 'DELETE', bucket, query });
    else await session.s3({ method: 'PUT', bucket, query, body: xml('Tagging', [xml('TagSet', list)]).text });
  };
  return editor({ value: lines.join('\n'), label: 'Tags', rows: 3, save });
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

function pairIn(line: string): readonly [string, string] {
  const at = line.indexOf('=');
  return at < 0 ? [line.trim(), ''] : [line.slice(0, at).trim(), line.slice(at + 1).trim()];
}

async function documentForm({ session }: App, bucket: string, setting: Setting): Promise<Child> {
  const { name, example, title, isJson = false, isLasting = false } = setting;
  const query = { [name]: '' };
  const { text } = await existing(session.s3({ method: 'GET', bucket, query }));
  const value = isJson || text === '' ? prettyJson(text) : prettyXml(text);
  const put = async (body: string): Promise<void> => {
    await session.s3({ method: 'PUT', bucket, query, body });
  };
  const clear = isLasting
    ? undefined
    : async (): Promise<void> => {
        await session.s3({ method: 'DELETE', bucket, query });
      };
  return editor({
    value,
    label: title,
    rows: 10,
    example: example.replace('{bucket}', bucket),
    save: put,
    clear,
  });
}

interface Editing {
  readonly value: string;
  readonly label: string;
  readonly rows: number;
  readonly example?: string;
  readonly save: (text: string) => Promise<void>;
  readonly clear?: (() => Promise<void>) | undefined;
}

function editor({ value, label, rows, example, save, clear }: Editing): Child {
  const field = h('textarea', { 'aria-label': label, rows: String(rows), spellcheck: 'false' }, value);
  const saved = (): void => attempt(() => save(field.value).then(() => note('Saved.')));
  const cleared = (): void =>
    attempt(async () => {
      await clear?.();
      field.value = '';
      note('Removed.');
    });
  const form = [
    field,
    h(
      'div',
      { class: 'row' },
      button('Save', saved, { class: 'primary' }),
      clear === undefined ? undefined : button('Remove', cleared, { class: 'quiet' }),
    ),
  ];
  if (value !== '' || example === undefined) return form;
  const place = h('div', {}, h('p', { class: 'muted' }, 'Not configured.'));
  const begin = (): void => {
    field.value = example;
    place.replaceChildren(...form);
    field.focus();
  };
  place.append(button('Insert an example', begin));
  return place;
}

/** What is not set is an error in S3. */
async function existing(answer: Promise<{ readonly text: string }>): Promise<{ readonly text: string }> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof Refusal && error.status === 404 && error.code !== 'NoSuchBucket')
      return { text: '' };
    throw error;
  }
}

function prettyJson(text: string): string {
  return text === '' ? '' : JSON.stringify(JSON.parse(text), undefined, 2);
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
