// What an administrator has set up in MinIO over the years: buckets, versions, locks, users, a group and keys.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { mcEnvironment } from '../minio-clients.ts';
import type { OtherStore } from '../other-stores.ts';
import { runClient } from '../outside-client.ts';
import { untilValue } from '../until.ts';
import { at, callsOf, GOVERNANCE, TOMORROW, type Call } from './s3-calls.ts';

const BUCKETS = [
  'backups',
  'documents',
  'homes',
  'photos',
  'press',
  'records',
  'uploads',
  'vault',
  'website',
];

const LOCKED_BUCKETS = ['records', 'vault'];

const statement = (Effect: string, actions: string, ...resources: string[]) => ({
  Effect,
  Action: actions.split(' ').map((action) => `s3:${action}`),
  Resource: resources.map((resource) => `arn:aws:s3:::${resource}`),
});

const POLICIES = {
  gallery: [
    statement('Allow', 'ListBucket GetBucketLocation', 'photos', 'uploads'),
    statement('Allow', 'GetObject PutObject DeleteObject AbortMultipartUpload', 'photos/*', 'uploads/*'),
    statement('Deny', 'DeleteObject', 'photos/originals/*'),
  ],
  'read-photos': [
    statement('Allow', 'ListBucket', 'photos'),
    statement('Allow', 'GetObject', 'photos/*'),
    statement('Deny', 'GetObject', 'photos/originals/*'),
  ],
  home: [
    {
      ...statement('Allow', 'ListBucket', 'homes'),
      Condition: { StringLike: { 's3:prefix': ['${aws:username}/*'] } },
    },
    statement('Allow', 'GetObject PutObject', 'homes/${aws:username}/*'),
  ],
  backup: [statement('Allow', '*', 'backups', 'backups/*')],
  // Narrower than its user's policy in one bucket, and wider in another, where it has no effect.
  restic: [
    statement('Allow', 'ListBucket GetBucketLocation', 'backups', 'photos'),
    statement('Allow', 'GetObject PutObject DeleteObject', 'backups/restic/*', 'photos/*'),
  ],
  audit: [
    statement('Allow', 'GetObject PutObject GetObjectRetention PutObjectRetention', 'records/*', 'vault/*'),
  ],
};

/** MinIO applies it to anonymous requests only, and its s3:GetObject also decides about versions. */
const PRESS_POLICY = [
  statement('Allow', 'Get*', 'press/*'),
  statement('Deny', 'GetObject', 'press/embargoed/*'),
].map((one) => ({ ...one, Principal: '*' }));

/** With their policies; `readwrite`, `readonly` and `writeonly` are built into MinIO. */
const USERS = {
  gallery: 'gallery',
  alice: 'home',
  backup: 'backup',
  sync: 'readwrite',
  viewer: 'readonly',
  dropbox: 'writeonly',
  former: 'readwrite',
  newcomer: '',
};

/** With their users, and their own policies. */
const SERVICE_ACCOUNTS = {
  'restic-key': ['backup', 'restic'],
  'alice-laptop': ['alice'],
  'former-script': ['former'],
  'sync-disabled': ['sync'],
  'root-audit': ['$ROOT_USER', 'audit'],
};

export const ACCESS_KEYS = [...Object.keys(USERS), ...Object.keys(SERVICE_ACCOUNTS)];

export const keyOf = (accessKeyId: string) => ({ accessKeyId, secretAccessKey: `${accessKeyId}/secret+1` });

const IDENTITIES = [
  ...['gallery', 'read-photos', 'home', 'backup'].map(
    (name) => `mc admin policy create minio ${name} ${name}.json`,
  ),
  ...Object.entries(USERS).flatMap(([name, policy]) => [
    `mc admin user add minio ${name} ${keyOf(name).secretAccessKey}`,
    policy && `mc admin policy attach minio ${policy} --user ${name}`,
  ]),
  'mc admin group add minio family alice former',
  'mc admin policy attach minio read-photos --group family',
  ...Object.entries(SERVICE_ACCOUNTS).map(([id, [user, policy]]) => {
    const key = `--access-key ${id} --secret-key ${keyOf(id).secretAccessKey}`;
    return `mc admin user svcacct add minio ${user} ${key} ${policy ? `--policy ${policy}.json` : ''}`;
  }),
  'mc admin user svcacct disable minio sync-disabled',
  'mc admin user disable minio former',
];

const OBJECTS = [
  ...['photos/cat.jpg', 'photos/deleted.jpg', 'photos/originals/cat.raw', 'website/index.html'],
  ...['homes/alice/note', 'homes/bob/note', 'backups/other/dump', 'press/news', 'press/embargoed/story'],
  // MinIO omits the second one from its listings.
  ...['uploads/table', 'uploads/table/part-1'],
];

async function storeData(call: Call): Promise<void> {
  // MinIO reports that it is ready before it serves requests.
  await untilValue(() => call('ListBuckets', {}));
  for (const Bucket of BUCKETS)
    await call('CreateBucket', {
      Bucket,
      ...(LOCKED_BUCKETS.includes(Bucket) && { ObjectLockEnabledForBucket: true }),
    });
  await call('PutBucketVersioning', { Bucket: 'photos', VersioningConfiguration: { Status: 'Enabled' } });
  await call('PutObject', { ...at('photos/cat.jpg'), Body: 'an earlier cat' });
  for (const path of OBJECTS) await call('PutObject', { ...at(path), Body: path });
  await call('DeleteObject', at('photos/deleted.jpg'));
  const locks = {
    compliance: { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: TOMORROW },
    governance: GOVERNANCE,
    held: { ObjectLockLegalHoldStatus: 'ON' },
  };
  for (const [Key, lock] of Object.entries(locks))
    await call('PutObject', { Bucket: 'records', Key, Body: Key, ...lock });
}

const SETTINGS = [
  'mc anonymous set download minio/website',
  'mc anonymous set upload minio/uploads/inbox',
  'mc anonymous set public minio/photos/shared',
  'mc retention set --default governance 1d minio/vault',
  'mc ilm rule add --prefix inbox/ --expire-days 7 minio/uploads',
  'mc anonymous set-json press.json minio/press',
  // Only MinIO has excluded prefixes, so the import lists this setting.
  'mc version enable minio/documents --excluded-prefixes "tmp/*"',
];

/** Keeps its files in `directory`. */
export async function setUpSite(minio: OtherStore, directory: string): Promise<void> {
  for (const [name, Statement] of Object.entries({ ...POLICIES, press: PRESS_POLICY }))
    await writeFile(join(directory, `${name}.json`), JSON.stringify({ Version: '2012-10-17', Statement }));
  await storeData(callsOf(minio.client));
  const script = [`cd ${directory}`, ...SETTINGS, ...IDENTITIES].join('\n');
  await runClient(minio.endpoint, ['sh', '-ec', script], {
    ...mcEnvironment(directory),
    ROOT_USER: minio.accessKeyId,
    MC_HOST_minio: minio.endpoint.replace('//', `//${minio.accessKeyId}:${minio.secretAccessKey}@`),
  });
}
