// What S3 answers to requests that no SDK sends, or in words that no SDK shows: a signed request on the wire, and its reply.

import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { createHash } from 'node:crypto';
import { BenchClient } from '../../../support/bench-client.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn, type ServiceBench } from '../../../support/service-bench.ts';
import {
  RawConnection,
  startGateway,
  type RawReply,
  type TestGateway,
} from '../../../support/test-gateway.ts';
import { REGION, signedHead } from '../../../support/test-signer.ts';

let bench: ServiceBench;
let gateway: TestGateway;

beforeAll(async () => {
  const client = {
    call: (...asked: Parameters<BenchClient['call']>) => new BenchClient(bench).call(...asked),
  };
  gateway = await startGateway({ client });
});
afterAll(() => gateway.close());
beforeEach(async () => {
  bench = await benchOn(new ObjectBench(), { region: REGION });
});

interface Sent {
  readonly region?: string;
  readonly headers?: Record<string, string>;
  readonly body?: string;
  readonly payload?: string;
  /** Whole lines that go over the wire unsigned. */
  readonly unsigned?: readonly string[];
  readonly anonymous?: boolean;
}

async function send(method: string, target: string, sent: Sent = {}): Promise<RawReply> {
  const { headers = {}, body = '', payload, unsigned = [], anonymous = false, region = REGION } = sent;
  const [path = '', query] = target.split('?');
  const given = query === undefined ? {} : { query };
  const signed = signedHead({
    method,
    path,
    headers,
    region,
    ...given,
    ...(payload === undefined ? {} : { payload }),
  });
  const plain = `${method} ${target} HTTP/1.1\r\nhost: 127.0.0.1\r\n${lines(headers)}`;
  const connection = await RawConnection.open(gateway.port);
  const extra = unsigned.map((line) => `${line}\r\n`).join('');
  connection.send(
    `${anonymous ? plain : signed.head}${extra}content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
  );
  const reply = await connection.reply(method === 'HEAD');
  connection.close();
  return reply;
}

function lines(headers: Readonly<Record<string, string>>): string {
  return Object.entries(headers)
    .map(([name, value]) => `${name}: ${value}\r\n`)
    .join('');
}

/** The text of an element of an error. */
function field({ body }: RawReply, name: string): string | undefined {
  return new RegExp(`<${name}>(.*?)</${name}>`, 's').exec(body)?.[1];
}

/** A policy that lets anybody do anything. */
async function openToAll(): Promise<void> {
  const Resource = ['arn:aws:s3:::photos', 'arn:aws:s3:::photos/*'];
  const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:*', Resource }];
  const body = JSON.stringify({ Version: '2012-10-17', Statement });
  expect((await send('PUT', '/photos?policy=', { body })).status).toBe(204);
}

test('an object that is not archived cannot be restored', async () => {
  await send('PUT', '/photos/cat', { body: 'meow' });
  const restore = async (target: string, body: string): Promise<[number, string | undefined]> => {
    const reply = await send('POST', `${target}?restore=`, { body });
    return [reply.status, field(reply, 'Code')];
  };
  const wish = (inner: string): string => `<RestoreRequest>${inner}</RestoreRequest>`;
  const tier = '<GlacierJobParameters><Tier>Bulk</Tier></GlacierJobParameters>';
  expect(await restore('/photos/cat', wish(`<Days>1</Days>${tier}`))).toEqual([403, 'InvalidObjectState']);
  expect(await restore('/photos/dog', wish(`<Days>1</Days>${tier}`))).toEqual([404, 'NoSuchKey']);
  for (const body of ['', '<RestoreRequest', wish('<Days>0</Days>'), wish('<Days>1</Days><Tier>Soon</Tier>')])
    expect(await restore('/photos/cat', body)).toEqual([400, 'MalformedXML']);
});

describe('a range under If-Range', () => {
  const read = (method: string, validator: string, more: Record<string, string> = {}): Promise<RawReply> =>
    send(method, '/photos/cat', { headers: { range: 'bytes=1-2', 'if-range': validator, ...more } });

  test('returns the range if the validator matches, and the whole object otherwise', async () => {
    const { headers } = await send('PUT', '/photos/cat', { body: 'meow' });
    const etag = headers['etag'] ?? '';
    const soon = new Date(Date.now() + 60_000).toUTCString();
    for (const validator of [etag, soon]) {
      const part = await read('GET', validator);
      expect([part.status, part.body]).toEqual([206, 'eo']);
    }
    const long = new Date(0).toUTCString();
    // The date of an earlier object, which was written while the clock was ahead.
    const future = new Date(Date.now() + 3_600_000).toUTCString();
    for (const validator of ['"other"', `W/${etag}`, 'nonsense', long, future]) {
      const whole = await read('GET', validator);
      expect([validator, whole.status, whole.body]).toEqual([validator, 200, 'meow']);
      expect((await read('HEAD', validator)).headers['content-length']).toBe('4');
    }
  });

  test('does not affect other conditions', async () => {
    const { headers } = await send('PUT', '/photos/cat', { body: 'meow' });
    const etag = headers['etag'] ?? '';
    expect((await read('GET', etag, { 'if-match': '"other"' })).status).toBe(412);
    expect((await read('GET', '"other"', { 'if-match': etag })).status).toBe(200);
    expect((await read('GET', etag, { 'if-none-match': etag })).status).toBe(304);
  });
});

describe('a read', () => {
  test.each(['GET', 'HEAD'])('by %s cannot ask for an encryption', async (method) => {
    await send('PUT', '/photos/cat', { body: 'meow' });
    const reply = await send(method, '/photos/cat', {
      headers: { 'x-amz-server-side-encryption': 'AES256' },
    });
    expect(reply.status).toBe(400);
    expect(field(reply, 'ArgumentName')).toBe(method === 'GET' ? 'x-amz-server-side-encryption' : undefined);
  });

  test('of a part comes with the checksum of that part, one of a range with none', async () => {
    const algorithm = { 'x-amz-checksum-algorithm': 'SHA256' };
    const id = field(await send('POST', '/photos/cat?uploads=', { headers: algorithm }), 'UploadId');
    const sum = createHash('sha256').update('meow').digest('base64');
    const part = { headers: { 'x-amz-checksum-sha256': sum }, body: 'meow' };
    const { headers } = await send('PUT', `/photos/cat?partNumber=1&uploadId=${id}`, part);
    const listed = `<Part><PartNumber>1</PartNumber><ETag>${headers['etag']}</ETag><ChecksumSHA256>${sum}</ChecksumSHA256></Part>`;
    const body = `<CompleteMultipartUpload>${listed}</CompleteMultipartUpload>`;
    expect((await send('POST', `/photos/cat?uploadId=${id}`, { body })).status).toBe(200);
    const asked = { 'x-amz-checksum-mode': 'ENABLED' };
    for (const method of ['GET', 'HEAD']) {
      const ofPart = await send(method, '/photos/cat?partNumber=1', { headers: asked });
      expect(ofPart.headers).toMatchObject({
        'x-amz-checksum-sha256': sum,
        'x-amz-checksum-type': 'COMPOSITE',
        'x-amz-mp-parts-count': '1',
      });
      const ofRange = await send(method, '/photos/cat', { headers: { ...asked, range: 'bytes=1-2' } });
      expect(ofRange.headers).not.toHaveProperty('x-amz-checksum-sha256');
    }
  });
});

describe('a conditional deletion', () => {
  const remove = async (headers: Record<string, string>): Promise<number> =>
    (await send('DELETE', '/photos/cat', { headers })).status;
  const byTag = { 'if-match': '*' };
  const byLooks = [
    { 'x-amz-if-match-size': '4' },
    { 'x-amz-if-match-last-modified-time': 'Wed, 01 Jan 2020 00:00:00 GMT' },
  ];

  test('of a missing object is 404 with an ETag condition, and succeeds with a size or time condition', async () => {
    expect(await remove(byTag)).toBe(404);
    for (const looks of byLooks) expect(await remove(looks)).toBe(204);
  });

  test('fails on a delete marker', async () => {
    const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    await send('PUT', '/photos?versioning=', { body });
    expect(await remove(byTag)).toBe(404);
    expect((await send('DELETE', '/photos/cat')).headers['x-amz-delete-marker']).toBe('true');
    for (const condition of [byTag, ...byLooks]) expect(await remove(condition)).toBe(412);
    const gone = { headers: byTag };
    expect((await send('DELETE', `/photos/cat?versionId=${'0'.repeat(32)}`, gone)).status).toBeGreaterThan(
      399,
    );
  });
});

describe('the region of a bucket', () => {
  const told = async (method: string, target: string, sent: Sent = {}): Promise<unknown[]> => {
    const { status, headers } = await send(method, target, sent);
    return [status, headers['x-amz-bucket-region']];
  };

  test('is also returned by a refused HEAD, to any caller, because it has no error document', async () => {
    expect(await told('HEAD', '/photos')).toEqual([200, REGION]);
    expect(await told('HEAD', '/photos', { anonymous: true })).toEqual([403, REGION]);
    for (const region of ['us-east-1', 'eu-west-1'])
      for (const target of ['/photos', '/photos/cat'])
        expect(await told('HEAD', target, { region })).toEqual([400, REGION]);
    for (const anonymous of [true, false])
      expect(await told('HEAD', '/nowhere', { anonymous })).toEqual([404, undefined]);
  });

  test('is returned by listings', async () => {
    for (const target of ['/photos', '/photos?list-type=2']) {
      expect(await told('GET', target)).toEqual([200, REGION]);
      expect(await told('GET', target, { anonymous: true })).toEqual([403, REGION]);
    }
    expect(await told('GET', '/')).toEqual([200, undefined]);
  });
});

test.each(['voilà', 'Š', 'Р', '\u00a0'])('signed text that ends in %j is stored as it is', async (text) => {
  const { head } = signedHead({
    method: 'PUT',
    path: '/photos/cat',
    headers: { 'x-amz-meta-once': text, 'x-amz-meta-twice': `${text},${text}` },
  });
  const line = Buffer.from(`x-amz-meta-twice: ${text}`).toString('latin1');
  const twice = head.replace(/x-amz-meta-twice: .*/, `${line}\r\n${line}`);
  const connection = await RawConnection.open(gateway.port);
  connection.send(`${twice}content-length: 0\r\n\r\n`);
  expect((await connection.reply()).status).toBe(200);
  connection.close();
  const { result } = await bench.ask('HeadObject', { Bucket: 'photos', Key: 'cat' });
  expect(result.Metadata).toEqual({ once: text, twice: `${text},${text}` });
});

describe('the source of a copy', () => {
  const copied = async (source: string): Promise<string | undefined> => {
    const reply = await send('PUT', '/photos/copy', { headers: { 'x-amz-copy-source': source } });
    if (reply.status !== 200) return field(reply, 'Code');
    return (await send('GET', '/photos/copy')).body;
  };

  test('is decoded like a form: a plus is a space', async () => {
    await send('PUT', '/photos/my%20report.pdf', { body: 'with a space' });
    expect(await copied('photos/my%2Breport.pdf')).toBe('NoSuchKey');
    await send('PUT', '/photos/my%2Breport.pdf', { body: 'with a plus' });
    for (const source of ['photos/my+report.pdf', '/photos/my%20report.pdf', 'photos%2Fmy+report.pdf'])
      expect(await copied(source)).toBe('with a space');
    expect(await copied('photos/my%2Breport.pdf')).toBe('with a plus');
  });

  test('keeps a percent-encoded ?versionId as part of the key', async () => {
    await send('PUT', '/photos/page%3FversionId%3D3.html', { body: 'page' });
    expect(await copied('photos/page%3FversionId%3D3.html')).toBe('page');
    expect(await copied('photos/page%3FversionId%3D3.html?versionId=null')).toBe('page');
    expect(await copied('photos/page?versionId=3.html')).toBe('InvalidArgument');
  });

  test.each([
    ['photos', 'Copy Source must mention the source bucket and key: sourcebucket/sourcekey'],
    ['p/k', 'Invalid copy source bucket name'],
    ['photos/', 'Invalid copy source object key'],
    ['photos/%zz', 'Invalid copy source encoding'],
    ['arn:aws:s3:us-east-1:1:accesspoint/a/object/k', 'Copying through an access point is not implemented.'],
  ])('%s is invalid: %s', async (source, words) => {
    const reply = await send('PUT', '/photos/copy', { headers: { 'x-amz-copy-source': source } });
    expect(field(reply, 'Message')).toBe(words);
  });
});

test('a deletion of keys that XML 1.0 cannot represent deletes nothing', async () => {
  for (const key of ['a%10b', 'kept']) await send('PUT', `/photos/${key}`, { body: 'x' });
  for (const key of ['a&#x10;b', 'a&#16;b', 'a\u0010b']) {
    const body = `<Delete><Object><Key>kept</Key></Object><Object><Key>${key}</Key></Object></Delete>`;
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    const reply = await send('POST', '/photos?delete=', { body, headers });
    expect([reply.status, field(reply, 'Code')]).toEqual([400, 'MalformedXML']);
  }
  for (const key of ['a%10b', 'kept']) expect((await send('HEAD', `/photos/${key}`)).status).toBe(200);
});

test('tags of a header are kept by name', async () => {
  await send('PUT', '/photos/cat', { body: 'meow', headers: { 'x-amz-tagging': 'b=2&a' } });
  const { body } = await send('GET', '/photos/cat?tagging=');
  expect([...body.matchAll(/<Key>(.*?)<.Key>/g)].map(([, key]) => key)).toEqual(['a', 'b']);
});

describe('methods that a resource does not have', () => {
  test.each([
    ['POST', '/', 'SERVICE', 'GET'],
    ['PATCH', '/photos', 'BUCKET', 'GET, HEAD, PUT, POST, DELETE'],
    ['POST', '/photos/cat', 'OBJECT', 'GET, HEAD, PUT, DELETE'],
    ['PUT', '/photos/cat?uploadId=x', 'UPLOAD', 'DELETE, POST, GET'],
  ])('%s %s', async (method, target, resource, allowed) => {
    const reply = await send(method, target);
    expect([reply.status, field(reply, 'Code')]).toEqual([405, 'MethodNotAllowed']);
    expect([field(reply, 'Method'), field(reply, 'ResourceType')]).toEqual([method, resource]);
    expect(reply.headers['allow']).toBe(allowed);
  });

  test('an unimplemented feature is named in the AWS error message', async () => {
    const reply = await send('PUT', '/photos?analytics=&id=x');
    expect([reply.status, field(reply, 'Code')]).toEqual([501, 'NotImplemented']);
    expect(field(reply, 'Message')).toBe(
      'A header you provided implies functionality that is not implemented.',
    );
    expect(field(reply, 'Request')).toBe('PUT ?analytics');
  });
});

describe('mismatched digests', () => {
  const other = createHash('md5').update('other').digest();

  test('a Content-MD5 is returned in hex, next to the computed digest', async () => {
    const reply = await send('PUT', '/photos/cat', {
      headers: { 'content-md5': other.toString('base64') },
      body: 'meow',
    });
    expect([reply.status, field(reply, 'Code')]).toEqual([400, 'BadDigest']);
    expect(field(reply, 'ExpectedDigest')).toBe(other.toString('hex'));
    expect(field(reply, 'CalculatedDigest')).toBe(createHash('md5').update('meow').digest('base64'));
  });

  test('an MD5 in a checksum header is treated as a checksum', async () => {
    const reply = await send('PUT', '/photos/cat', {
      headers: { 'x-amz-checksum-md5': other.toString('base64') },
      body: 'meow',
    });
    expect(field(reply, 'Message')).toBe('The MD5 you specified did not match the calculated checksum.');
  });

  test('the padding bits of Content-MD5 are ignored', async () => {
    const digest = createHash('md5').update('meow').digest('base64');
    const sloppy = digest.replace(/.==$/, (end) => `${String.fromCharCode(end.charCodeAt(0) + 1)}==`);
    expect(Buffer.from(sloppy, 'base64')).toEqual(Buffer.from(digest, 'base64'));
    expect(
      (await send('PUT', '/photos/cat', { headers: { 'content-md5': sloppy }, body: 'meow' })).status,
    ).toBe(200);
  });
});

describe('chunked bodies', () => {
  const chunk = (bytes: number): string => `${bytes.toString(16)}\r\n${'a'.repeat(bytes)}\r\n`;
  const put = (declared: number, ...chunks: number[]): Promise<RawReply> =>
    send('PUT', '/photos/cat', {
      headers: { 'x-amz-decoded-content-length': String(declared) },
      payload: 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
      body: `${chunks.map(chunk).join('')}0\r\n\r\n`,
    });

  test.each([99, 101])('100 bytes are not the %i that were declared', async (declared) => {
    const reply = await put(declared, 100);
    expect([reply.status, field(reply, 'Code'), field(reply, 'Message')]).toEqual([
      400,
      'IncompleteBody',
      'You did not provide the number of bytes specified by the Content-Length HTTP header',
    ]);
  });
});

describe('headers', () => {
  test('are limited to 8 KiB in total, regardless of the query', async () => {
    const headers = { 'x-amz-meta-a': 'a'.repeat(8192) };
    const reply = await send('PUT', '/photos/cat', { headers });
    expect([reply.status, field(reply, 'Code'), field(reply, 'MaxSizeAllowed')]).toEqual([
      400,
      'RequestHeaderSectionTooLarge',
      '8192',
    ]);
    expect((await send('GET', `/photos?prefix=${'a'.repeat(9000)}`)).status).toBe(200);
  });
});

describe('listings of versions', () => {
  test('refuse a negative page size', async () => {
    const reply = await send('GET', '/photos?max-keys=-1&versions=');
    expect([field(reply, 'Message'), field(reply, 'ArgumentName'), field(reply, 'ArgumentValue')]).toEqual([
      'max-keys cannot be negative',
      'maxKeys',
      '-1',
    ]);
  });
});

describe('objects', () => {
  test('a PUT returns the size, and keeps metadata of any name', async () => {
    const headers = { 'x-amz-meta-__proto__': 'a', 'x-amz-meta-constructor': 'b' };
    const stored = await send('PUT', '/photos/cat', { headers, body: 'meow' });
    expect([stored.status, stored.headers['x-amz-object-size']]).toEqual([200, '4']);
    const reply = await send('HEAD', '/photos/cat');
    expect(reply.headers).toMatchObject(headers);
  });

  test('non-ASCII metadata is returned as encoded words, however it was sent', async () => {
    await openToAll();
    const word = '=?UTF-8?Q?caf=C3=A9?=';
    for (const value of [Buffer.from('café').toString('latin1'), '=?utf-8?B?Y2Fmw6k=?=', word]) {
      const headers = { 'x-amz-meta-a': value };
      expect((await send('PUT', '/photos/cat', { headers, anonymous: true })).status).toBe(200);
      expect((await send('HEAD', '/photos/cat')).headers['x-amz-meta-a']).toBe(word);
    }
  });

  test('repeated metadata is joined by a comma', async () => {
    const headers = { 'x-amz-meta-a': 'one,two, three' };
    const twice = ['x-amz-meta-a: two, three'];
    const { head } = signedHead({ method: 'PUT', path: '/photos/cat', headers });
    const connection = await RawConnection.open(gateway.port);
    const sent = head.replace('x-amz-meta-a: one,two, three', `x-amz-meta-a: one\r\n${twice.join('')}`);
    connection.send(`${sent}content-length: 0\r\n\r\n`);
    expect((await connection.reply()).status).toBe(200);
    connection.close();
    expect((await send('HEAD', '/photos/cat')).headers['x-amz-meta-a']).toBe('one,two, three');
  });

  test('a copy onto itself may name its encryption', async () => {
    await send('PUT', '/photos/cat', { body: 'meow' });
    const source = { 'x-amz-copy-source': 'photos/cat' };
    expect(field(await send('PUT', '/photos/cat', { headers: source }), 'Code')).toBe('InvalidRequest');
    const enciphered = { ...source, 'x-amz-server-side-encryption': 'AES256' };
    expect((await send('PUT', '/photos/cat', { headers: enciphered })).status).toBe(200);
  });

  test('metadata of a copy is validated, even if the copy does not keep it', async () => {
    await send('PUT', '/photos/cat', { body: 'meow' });
    const reply = await send('PUT', '/photos/copy', {
      headers: { 'x-amz-copy-source': 'photos/cat', 'x-amz-meta-a': 'x'.repeat(2048) },
    });
    expect(field(reply, 'Code')).toBe('MetadataTooLarge');
  });

  test('a copy source is valid only with PUT', async () => {
    const reply = await send('DELETE', '/photos', { headers: { 'x-amz-copy-source': 'photos/cat' } });
    expect([field(reply, 'Code'), field(reply, 'ArgumentName')]).toEqual([
      'InvalidArgument',
      'x-amz-copy-source',
    ]);
  });
});

describe('an abort with an initiation time', () => {
  const begin = async (): Promise<string> => {
    const reply = await send('POST', '/photos/cat?uploads=');
    return field(reply, 'UploadId') ?? '';
  };
  const abort = (id: string, time: string): Promise<RawReply> =>
    send('DELETE', `/photos/cat?uploadId=${id}`, { headers: { 'x-amz-if-match-initiated-time': time } });

  test('keeps an upload that began at another time', async () => {
    const id = await begin();
    const refused = await abort(id, 'Sat, 29 Oct 1994 19:43:31 GMT');
    expect([refused.status, field(refused, 'Condition')]).toEqual([412, 'x-amz-if-match-initiated-time']);
    const listed = await send('GET', '/photos?uploads=');
    const initiated = new Date(field(listed, 'Initiated') ?? '');
    expect((await abort(id, initiated.toUTCString())).status).toBe(204);
  });

  test('ignores a future time, and refuses a malformed one', async () => {
    const id = await begin();
    expect(field(await abort(id, 'soon'), 'Code')).toBe('InvalidArgument');
    const tomorrow = new Date(Date.now() + 86_400_000).toUTCString();
    expect((await abort(id, tomorrow)).status).toBe(204);
  });
});

describe('documents', () => {
  test('of a website may have 128 KiB', async () => {
    const reply = await send('PUT', '/photos?website=', { body: ' '.repeat(128 * 1024 + 1) });
    expect([field(reply, 'Code'), field(reply, 'MaxMessageLengthBytes')]).toEqual([
      'MaxMessageLengthExceeded',
      '131072',
    ]);
  });

  test.each([
    ['', '<Redirect/>', 'MalformedXML'],
    ['<Condition/>', '<Redirect><HostName>a.b</HostName></Redirect>', 'MalformedXML'],
    ['', '<Redirect><HttpRedirectCode>3xx</HttpRedirectCode></Redirect>', 'MalformedXML'],
    ['', '<Redirect><HttpRedirectCode>306</HttpRedirectCode></Redirect>', 'InvalidRequest'],
    [
      '<Condition><HttpErrorCodeReturnedEquals>418</HttpErrorCodeReturnedEquals></Condition>',
      '<Redirect><HostName>a.b</HostName></Redirect>',
      'InvalidRequest',
    ],
  ])('of a website with the rule %s%s', async (condition, redirect, code) => {
    const rules = `<RoutingRules><RoutingRule>${condition}${redirect}</RoutingRule></RoutingRules>`;
    const body = `<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument>${rules}</WebsiteConfiguration>`;
    expect(field(await send('PUT', '/photos?website=', { body }), 'Code')).toBe(code);
  });

  test('of bucket settings cannot be chunked', async () => {
    const reply = await send('PUT', '/photos?versioning=', {
      headers: { 'x-amz-decoded-content-length': '5' },
      payload: 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
      body: '5\r\nabcde\r\n0\r\n\r\n',
    });
    expect(field(reply, 'Message')).toBe('The value of x-amz-content-sha256 header is invalid.');
  });
});

describe('callers and preflights', () => {
  test.each([
    ['PUT', '/fresh-bucket', 'Anonymous users cannot invoke this API. Please authenticate.'],
    ['PUT', '/photos?acl', 'Anonymous users cannot invoke this API. Please authenticate.'],
    ['PUT', '/photos/cat?acl', 'Anonymous users cannot invoke this API. Please authenticate.'],
    [
      'POST',
      '/photos/cat?uploads',
      'Anonymous users cannot initiate multipart uploads. Please authenticate.',
    ],
    [
      'GET',
      '/photos?ownershipControls',
      's3:GetBucketOwnershipControls does not support Anonymous requests!',
    ],
    [
      'DELETE',
      '/photos?ownershipControls',
      's3:PutBucketOwnershipControls does not support Anonymous requests!',
    ],
    [
      'POST',
      '/photos/cat?select&select-type=2',
      'Anonymous users cannot invoke this API. Please authenticate.',
    ],
    ['POST', '/photos/cat?restore', 'Access Denied.'],
    ['POST', '/photos/cat?uploadId=x', 'Access Denied.'],
  ])('is refused without a signature, whatever a policy says: %s %s', async (method, target, words) => {
    await openToAll();
    const headers = { 'x-amz-acl': 'private' };
    const reply = await send(method, target, { anonymous: true, headers });
    expect([reply.status, field(reply, 'Message')]).toEqual([403, words]);
  });

  test('an unsigned request cannot copy an object', async () => {
    await openToAll();
    const headers = { 'x-amz-copy-source': 'photos/cat' };
    const reply = await send('PUT', '/photos/dog', { anonymous: true, headers });
    expect([reply.status, field(reply, 'Message')]).toEqual([
      403,
      'Anonymous users cannot copy objects. Please authenticate.',
    ]);
  });

  test('a preflight cannot ask for an invalid header name', async () => {
    const reply = await send('OPTIONS', '/photos/cat', {
      anonymous: true,
      headers: {
        origin: 'https://a.b',
        'access-control-request-method': 'GET',
        'access-control-request-headers': 'x-amz-date,in valid',
      },
    });
    expect([reply.status, field(reply, 'Message')]).toEqual([
      400,
      'Access-Control-Request-Headers &quot;in valid&quot; contains invalid character.',
    ]);
  });
});
