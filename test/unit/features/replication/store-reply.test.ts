// Only the reply of an S3 store proves a copy or a refusal.

import { expect, test } from '@jest/globals';
import { ASK_VERSIONING, isStoreReply } from '../../../../src/features/replication/store-reply.ts';

const ID = { 'x-amz-request-id': '1' };
const PAGE = '<html><body>We are back soon.</body></html>';
const VERSIONING = '<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"/>';
const reply = (status, text = '', headers = {}) => ({ status, text, headers });
const REQUESTS = {
  versioning: ASK_VERSIONING,
  put: { method: 'PUT', key: 'k' },
  part: { method: 'PUT', key: 'k', query: { partNumber: '1', uploadId: 'u' } },
  completion: { method: 'POST', key: 'k', query: { uploadId: 'u' } },
  tags: { method: 'PUT', key: 'k', query: { tagging: '' } },
  marker: { method: 'DELETE', key: 'k' },
  head: { method: 'HEAD', key: 'k' },
};
const judged = (name, answer, ofBucket) => isStoreReply(REQUESTS[name], answer, async () => ofBucket);

test.each([
  ['an empty 200', 200, '', {}],
  ['a page', 200, PAGE, { etag: 'W/"2b"' }],
  ['a 204', 204, '', {}],
  ['a 403', 403, PAGE, { 'x-amz-cf-id': '1' }],
  ['a 404', 404, '404 page not found', {}],
  ['a 405', 405, '', {}],
])(
  '%s of a proxy proves nothing, even if the store returns right after it',
  async (_title, status, text, headers) => {
    const accepted = [];
    for (const name of Object.keys(REQUESTS))
      for (const ofBucket of [reply(status, text, headers), reply(200, VERSIONING, ID)])
        if (await judged(name, reply(status, name === 'head' ? '' : text, headers), ofBucket))
          accepted.push(name);
    expect(accepted).toEqual([]);
  },
);

test.each([
  ['versioning', reply(200, VERSIONING)],
  ['put', reply(200, '', { etag: '"a"' })],
  ['put', reply(403, '<Error><Code>AccessDenied</Code></Error>')],
  ['part', reply(200, '', { etag: '"a"' })],
  ['completion', reply(200, '<CompleteMultipartUploadResult></CompleteMultipartUploadResult>')],
  ['tags', reply(200, '', ID)],
  ['marker', reply(204, '', ID)],
  ['head', reply(404, '', ID)],
])('a store proves its reply to %s without a further request', async (name, answer) => {
  expect(await judged(name, answer, reply(502))).toBe(true);
});

test.each([
  ['marker', 204],
  ['head', 404],
])('the bucket decides the reply to %s of a store that sends no request id', async (name, status) => {
  expect(await judged(name, reply(status), reply(200, VERSIONING))).toBe(true);
});
