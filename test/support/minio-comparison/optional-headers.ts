// Sends each request with a body without the headers that SDKs add by themselves, such as `Content-MD5` and
// `Content-Type`. The other areas send a digest, which hides a refusal for its absence.

import { element as x } from '../../../src/s3/gateway/xml.ts';
import type { Comparison } from './comparison.ts';
import type { RawRequest, Reply } from './requests.ts';
import type { Store } from './stores.ts';

type Send = (method: string, path: string, body?: string, headers?: RawRequest['headers']) => Promise<Reply>;

const SIGNINGS: Record<string, (store: Store, request: RawRequest) => Promise<Reply>> = {
  'a signed body': (store, request) => store.send(request),
  'an unsigned body': (store, request) =>
    store.send({ ...request, headers: { ...request.headers, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' } }),
  'a presigned URL': (store, request) => store.send(request, { expiresSeconds: 60 }),
};

const UNTIL = '2100-01-01T00:00:00Z';
const LOCKS = {
  'no lock': {},
  'a legal hold': { 'x-amz-object-lock-legal-hold': 'ON' },
  'a retention': { 'x-amz-object-lock-mode': 'GOVERNANCE', 'x-amz-object-lock-retain-until-date': UNTIL },
};

const DEFAULT_RETENTION = x(
  'ObjectLockConfiguration',
  x('ObjectLockEnabled', 'Enabled'),
  x('Rule', x('DefaultRetention', x('Mode', 'COMPLIANCE'), x('Days', '1'))),
);
const TAGS = x('Tagging', x('TagSet', x('Tag', x('Key', 'k'), x('Value', 'v'))));
const RULE = x('Rule', x('Status', 'Enabled'), x('Filter'), x('Expiration', x('Days', '30')));
const DOCUMENTS = {
  'PUT ?object-lock': DEFAULT_RETENTION,
  'PUT ?versioning': x('VersioningConfiguration', x('Status', 'Enabled')),
  'PUT ?tagging': TAGS,
  'PUT ?lifecycle': x('LifecycleConfiguration', RULE),
  'PUT ?notification': x('NotificationConfiguration'),
  'PUT /k?tagging': TAGS,
  'PUT /k?legal-hold': x('LegalHold', x('Status', 'ON')),
  'PUT /k?retention': x('Retention', x('Mode', 'GOVERNANCE'), x('RetainUntilDate', UNTIL)),
  'POST ?delete': x('Delete', x('Object', x('Key', 'absent'))),
};

/** Each one writes the key `k`, and resolves with the first refusal or the last reply. */
const UPLOADS: Record<string, (send: Send, lock: RawRequest['headers']) => Promise<Reply>> = {
  'a whole object': (send, lock) => send('PUT', '/k', 'text', lock),
  'an empty object': (send, lock) => send('PUT', '/k', '', lock),
  'an object in parts': async (send, lock) => {
    const { body } = await send('POST', '/k?uploads', '', lock);
    const upload = `/k?uploadId=${/<UploadId>(.*?)</.exec(body)?.[1]}`;
    const part = await send('PUT', `${upload}&partNumber=1`, 'text');
    if (part.status !== 200) return part;
    const list = x('Part', x('PartNumber', '1'), x('ETag', part.headers['etag'] ?? ''));
    return send('POST', upload, x('CompleteMultipartUpload', list));
  },
};

export async function optionalHeaders(comparison: Comparison): Promise<void> {
  for (const [signing, transmit] of Object.entries(SIGNINGS)) {
    const bucket = await comparison.newBucket({ 'x-amz-bucket-object-lock-enabled': 'true' });
    const senderOf =
      (store: Store): Send =>
      (method, path, body = '', headers = {}) =>
        transmit(store, { method, target: `/${bucket}${path}`, body, headers });
    const compareUploads = async (state: string): Promise<void> => {
      for (const [kind, upload] of Object.entries(UPLOADS))
        for (const [lock, headers] of Object.entries(LOCKS)) {
          const observe = async (store: Store): Promise<string> => {
            const { outcome } = await upload(senderOf(store), headers);
            const stored = (await senderOf(store)('HEAD', '/k')).headers;
            const locks = [stored['x-amz-object-lock-mode'], stored['x-amz-object-lock-legal-hold']];
            return [outcome, ...locks.filter(Boolean)].join(' ');
          };
          const [minio] = await comparison.compare(`an upload with ${lock}, ${state}`, observe, [
            kind,
            signing,
          ]);
          expect(minio).toMatch(/^200/);
        }
    };
    await compareUploads('without a default retention');
    for (const [name, body] of Object.entries(DOCUMENTS)) {
      const [method = '', path = ''] = name.split(' ');
      const observe = async (store: Store): Promise<string> =>
        (await senderOf(store)(method, path, body)).outcome;
      await comparison.compare(name, observe, signing);
    }
    await compareUploads('under a default retention');
    await comparison.compare('the type of an object that was sent without one', async (store) => {
      const { headers } = await senderOf(store)('HEAD', '/k');
      return headers['content-type'] ?? 'none';
    });
  }
}
