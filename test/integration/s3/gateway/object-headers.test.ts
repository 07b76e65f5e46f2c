// The headers with which the gateway returns an object.

import { describe, expect, test } from '@jest/globals';
import { ConsolePages } from '../../../../src/s3/gateway/console-pages.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { RawConnection, startGateway } from '../../../support/test-gateway.ts';
import { signedHead } from '../../../support/test-signer.ts';

describe('objects on the origin of the console', () => {
  const SANDBOXED = [expect.stringMatching(/^sandbox (?!.*allow-(scripts|same-origin|forms))/), undefined];
  const PASSIVE = [undefined, 'nosniff'];
  const UNTOUCHED = [undefined, undefined];
  const pages = new ConsolePages({ directory: '', region: '', random: systemRandom });

  test.each([
    ['a page', 'text/html', {}, SANDBOXED],
    ['a range of it', 'text/html', { headers: { range: 'bytes=0-1' } }, SANDBOXED],
    ['XML that is named like a video', 'video/x+xml', {}, SANDBOXED],
    ['a list of types', 'application/pdf;a=b,text/html', {}, SANDBOXED],
    ['an overridden type', 'image/png', { query: 'response-content-type=text%2Fhtml' }, SANDBOXED],
    ['a PDF', 'application/pdf', {}, PASSIVE],
    ['a video', 'video/mp4; codecs=avc1', {}, PASSIVE],
    ['a page where there is no console', 'text/html', { options: {} }, UNTOUCHED],
    [
      'a page under the host name of its bucket',
      'text/html',
      { host: 'photos.s3.test.example', path: '/k' },
      UNTOUCHED,
    ],
    ['a page under the domain itself', 'text/html', { host: 'S3.test.example.' }, SANDBOXED],
  ])('%s', async (_what, type, { options = { console: pages }, ...request }, expected) => {
    const gateway = await startGateway(options);
    gateway.store.addBucket('photos');
    const connection = await RawConnection.open(gateway.port);
    try {
      const put = signedHead({ method: 'PUT', path: '/photos/k', headers: { 'content-type': type } });
      connection.send(`${put.head}Content-Length: 5\r\n\r\nhello`);
      await connection.reply();
      connection.send(`${signedHead({ method: 'GET', path: '/photos/k', ...request }).head}\r\n`);
      const reply = await connection.reply();
      expect(reply.status).toBeLessThan(300);
      expect([reply.headers['content-security-policy'], reply.headers['x-content-type-options']]).toEqual(
        expected,
      );
    } finally {
      connection.close();
      await gateway.close();
    }
  });
});

test.each(['日本.txt', 'café.txt'])('a download keeps the file name %s', async (name) => {
  const gateway = await startGateway();
  gateway.store.addBucket('photos');
  const connection = await RawConnection.open(gateway.port);
  try {
    connection.send(`${signedHead({ method: 'PUT', path: '/photos/k' }).head}Content-Length: 5\r\n\r\nhello`);
    await connection.reply();
    const disposition = `attachment; filename="${name}"`;
    const query = `response-content-disposition=${encodeURIComponent(disposition)}`;
    connection.send(`${signedHead({ method: 'GET', path: '/photos/k', query }).head}\r\n`);
    const { status, headers } = await connection.reply();
    expect([status, Buffer.from(headers['content-disposition'], 'latin1').toString()]).toEqual([
      200,
      disposition,
    ]);
  } finally {
    connection.close();
    await gateway.close();
  }
});
