// An interrupted upload resumes at a store that, like MinIO, lists up to 10,000 parts unless it is asked for
// fewer. Such a page is longer than a response may be.

import { expect, test } from '@jest/globals';
import { sendParts } from '../../../../src/features/replication/send-parts.ts';

const PARTS = 2500;

test('the parts that have arrived are listed in short pages, and none is sent again', async () => {
  const parts = Array.from({ length: PARTS }, (_, at) => ({ number: at + 1, size: 1 }));
  const requests = [];
  const listParts = ({ 'part-number-marker': marker, 'max-parts': limit = 10_000 }) => {
    const page = parts.slice(Number(marker), Number(marker) + Number(limit));
    const last = page.at(-1).number;
    requests.push(`${page.length} parts`);
    const entries = page.map(
      ({ number }) =>
        `<Part><PartNumber>${number}</PartNumber><ETag>${'ab'.repeat(16)}</ETag><Size>1</Size></Part>`,
    );
    const paging = `<IsTruncated>${last < PARTS}</IsTruncated><NextPartNumberMarker>${last}</NextPartNumberMarker>`;
    return `<ListPartsResult>${paging}${entries.join('')}</ListPartsResult>`;
  };
  const send = async ({ method, query }) => {
    if (method !== 'GET') requests.push(method);
    return { kind: 'done', headers: {}, text: method === 'GET' ? listParts(query) : '' };
  };
  const done = async () => undefined;
  const uploads = { find: () => ({ key: 'k', uploadId: 'u' }), keep: done, leave: done, forget: done };
  const record = { size: PARTS, parts, etag: `a-${PARTS}` };
  await sendParts(
    { uploads },
    { to: { send }, record, transfer: { key: 'k' } },
    new AbortController().signal,
  );
  expect(requests).toEqual(['1000 parts', '1000 parts', '500 parts', 'POST']);
});
