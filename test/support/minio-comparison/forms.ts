// Varies the signed policy of a browser upload, and the fields that the form sends with it.

import { DAY_MS } from '../../../src/base/platform/clock.ts';
import type { Dimension } from './comparison.ts';
import { signatureOf } from './requests.ts';
import type { Store } from './stores.ts';

interface Form {
  readonly conditions?: readonly unknown[];
  readonly fields?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly expiration?: string;
  readonly ageDays?: number;
}

const FORMS: Record<string, Form> = {
  'a plain form': {},
  'a Bearer token': { headers: { authorization: 'Bearer abc' } },
  'a Basic login': { headers: { authorization: 'Basic YTpi' } },
  'a field that may have any value is absent': { conditions: [['starts-with', '$Content-Type', '']] },
  'a required field is absent': { conditions: [['starts-with', '$Content-Type', 'image/']] },
  'a field without a condition': { fields: { 'x-amz-meta-name': 'a' } },
  'a condition with two fields': {
    conditions: [{ acl: 'private', 'x-amz-meta-name': 'a' }],
    fields: { acl: 'private', 'x-amz-meta-name': 'a' },
  },
  'a field that S3 does not know breaks its condition': {
    conditions: [{ note: 'a' }],
    fields: { note: 'b' },
  },
  'a file that is too long': { conditions: [['content-length-range', '1', '2']] },
  'an expiration with a time zone': { expiration: '2100-01-01T00:00:00+02:00' },
  'an expired policy': { expiration: '2020-01-01T00:00:00+02:00' },
  'a form that was signed over a week ago': { ageDays: 8 },
};

function fieldsOf(store: Store, bucket: string, form: Form): Record<string, string> {
  const { expiration = '2100-01-01T00:00:00.000Z', ageDays = 0 } = form;
  const time = new Date(Date.now() - ageDays * DAY_MS).toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = `${time.slice(0, 8)}/us-east-1/s3/aws4_request`;
  const fixed = {
    ...{ bucket, key: 'file', 'x-amz-algorithm': 'AWS4-HMAC-SHA256' },
    ...{ 'x-amz-credential': `${store.accessKeyId}/${scope}`, 'x-amz-date': time },
  };
  const conditions = [
    ...Object.entries(fixed).map(([name, value]) => ['eq', `$${name}`, value]),
    ...(form.conditions ?? []),
  ];
  const policy = btoa(JSON.stringify({ expiration, conditions }));
  return { ...fixed, ...form.fields, policy, 'x-amz-signature': signatureOf(policy, scope, store) };
}

const partOf = (name: string, value: string, more = ''): string =>
  `--part\r\nContent-Disposition: form-data; name="${name}"${more}\r\n\r\n${value}\r\n`;

export const forms: Dimension = async (comparison, chance) => {
  const bucket = await comparison.newBucket();
  for (const [name, form] of Object.entries(FORMS)) {
    // Both stores have the same key.
    const fields = chance.shuffled(Object.entries(fieldsOf(comparison.minio, bucket, form)));
    const file = partOf('file', 'content', chance.pick(['; filename="a.txt"', '']));
    const body = `${fields.map((field) => partOf(...field)).join('')}${file}--part--\r\n`;
    const headers = { 'content-type': 'multipart/form-data; boundary=part', ...form.headers };
    const request = { method: 'POST', target: `/${bucket}${chance.pick(['', '/'])}`, headers, body };
    await comparison.compare(name, async (store) => (await store.transmit(request)).outcome, form);
  }
};
