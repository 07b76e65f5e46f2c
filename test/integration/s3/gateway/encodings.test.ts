// Documents of requests as editors and shells of other countries save them.

import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { BenchClient } from '../../../support/bench-client.ts';
import { ServiceBench } from '../../../support/service-bench.ts';
import {
  RawConnection,
  startGateway,
  type RawReply,
  type TestGateway,
} from '../../../support/test-gateway.ts';
import { ACCOUNT, REGION, signedHead } from '../../../support/test-signer.ts';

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
  bench = new ServiceBench();
  await bench.buckets.create({ name: 'photos', account: ACCOUNT, region: REGION });
});

async function send(method: string, setting: string, body = Buffer.alloc(0)): Promise<RawReply> {
  const { head } = signedHead({ method, path: '/photos', query: `${setting}=` });
  const connection = await RawConnection.open(gateway.port);
  connection.send(Buffer.concat([Buffer.from(`${head}content-length: ${body.length}\r\n\r\n`), body]));
  const reply = await connection.reply();
  connection.close();
  return reply;
}

/** The text of an element of an error. */
function field({ body }: RawReply, name: string): string | undefined {
  return new RegExp(`<${name}>(.*?)</${name}>`, 's').exec(body)?.[1];
}

const rule = (prefix: string) =>
  `<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>${prefix}</Prefix></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>`;
const declared = (encoding: string, text: string) => `<?xml version="1.0" encoding="${encoding}"?>\n${text}`;

test.each([
  ['Latin-1', Buffer.from(rule('journalé/'), 'latin1')],
  ['ISO-8859-1', Buffer.from(declared('ISO-8859-1', rule('journalé/')), 'latin1')],
  ['UTF-16', Buffer.from(`\ufeff${declared('UTF-16', rule('journalé/'))}`, 'utf16le')],
])('a document that is %s is refused, and nothing is stored', async (_encoding, body) => {
  const refused = await send('PUT', 'lifecycle', body);
  expect([refused.status, field(refused, 'Code')]).toEqual([400, 'MalformedXML']);
  expect(field(refused, 'Message')).toBe('This document is not UTF-8 text.');
  expect((await send('GET', 'lifecycle')).status).toBe(404);
});

test('a document in ASCII may declare that encoding', async () => {
  const body = Buffer.from(declared('ISO-8859-1', rule('journal/')));
  expect((await send('PUT', 'lifecycle', body)).status).toBe(200);
});

test('a policy may have a byte-order mark, and no other encoding', async () => {
  const Resource = 'arn:aws:s3:::photos/*';
  const Statement = { Sid: 'é', Effect: 'Deny', Principal: '*', Action: 's3:*', Resource };
  const policy = JSON.stringify({ Version: '2012-10-17', Statement });
  const refused = await send('PUT', 'policy', Buffer.from(policy, 'latin1'));
  expect([refused.status, field(refused, 'Code')]).toEqual([400, 'MalformedPolicy']);
  expect((await send('PUT', 'policy', Buffer.from(`\ufeff${policy}`))).status).toBe(204);
  expect((await send('GET', 'policy')).body).toBe(policy);
});
