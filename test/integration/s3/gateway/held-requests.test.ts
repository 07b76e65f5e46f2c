// A request that the node holds is judged by the time of its arrival, and by the permissions at its release.

import { ListObjectsV2Command, S3Client } from '@aws-sdk/client-s3';
import { AssumeRoleCommand, GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { RequestGate } from '../../../../src/s3/gateway/request-gate.ts';
import { awsSigner } from '../../../support/aws-signer.ts';
import { ACCOUNT, REGION } from '../../../support/service-bench.ts';
import { allow, keysOf, OWNER, policyOf, startStsBench } from '../../../support/sts-bench.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { until } from '../../../support/until.ts';
import { BOUNDARY, formBody, signedFields } from '../../../support/upload-form.ts';

/** Longer than a signature and the shortest session are valid. */
const HELD_MS = 1_000_000;
const SOON = new Date(Date.now() + HELD_MS / 2).toISOString();
const EXPIRING = { accessKeyId: 'AKIAEXPIRING', secretAccessKey: 'expiring' };
const LIMITED = { accessKeyId: 'AKIALIMITED', secretAccessKey: 'limited' };
const Condition = {
  DateLessThan: { 'aws:CurrentTime': SOON },
  NumericLessThan: { 's3:signatureAge': 60_000 },
};
const clock = new TestClock();
const gate = new RequestGate(clock);
let bench, gateway;

beforeAll(async () => {
  bench = await startStsBench([
    { ...EXPIRING, expires: SOON },
    { ...LIMITED, policy: policyOf({ ...allow('s3:*'), Condition }) },
  ]);
  gateway = await bench.addGateway({}, gate);
});
afterEach(() => void jest.restoreAllMocks());
afterAll(() => bench.close());

/** Resolves with the status, or with the code of an SDK's error. */
async function held(send, meanwhile = () => {}) {
  const [release, pass] = [gate.hold(), jest.spyOn(gate, 'pass')];
  const outcome = send().then(
    (reply) => reply.status ?? reply.$metadata.httpStatusCode,
    ({ name }) => name,
  );
  await until(() => pass.mock.calls.length > 0);
  clock.skip(HELD_MS);
  jest.spyOn(systemClock, 'nowMs').mockImplementation(() => Date.now() + HELD_MS);
  meanwhile();
  release();
  return outcome;
}

const listing = (keys) => () =>
  bench
    .sdk(S3Client, keys, { endpoint: gateway.endpoint })
    .send(new ListObjectsV2Command({ Bucket: 'photos' }));

async function session() {
  const RoleArn = bench.roles.add({ Principal: { AWS: ACCOUNT } });
  const command = new AssumeRoleCommand({ RoleArn, RoleSessionName: 'held', DurationSeconds: 900 });
  return keysOf(await bench.sts(OWNER).send(command));
}

async function presigned(ageMs) {
  const { host, hostname } = new URL(gateway.endpoint);
  const headers = { host, 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' };
  const request = { method: 'GET', protocol: 'http:', hostname, path: '/photos', headers };
  const options = { expiresIn: 60, signingDate: new Date(Date.now() - ageMs) };
  const { query } = await awsSigner(OWNER, REGION).presign(request, options);
  return () => fetch(`${gateway.endpoint}/photos?${new URLSearchParams(query as Record<string, string>)}`);
}

test.each([
  ['a signature', OWNER],
  ['a key that expires', EXPIRING],
  ['conditions on the time and on the age of the signature', LIMITED],
])('the wait does not count for %s', async (_, keys) => {
  expect(await held(listing(keys))).toBe(200);
});

test('it does not count for a session', async () => {
  expect(await held(listing(await session()))).toBe(200);
});

test('it does not count for a call to STS', async () => {
  const client = bench.sts(await session(), { endpoint: gateway.endpoint });
  expect(await held(() => client.send(new GetCallerIdentityCommand({})))).toBe(200);
});

test('it does not count for a presigned URL', async () => {
  expect(await held(await presigned(0))).toBe(200);
});

test('it does not count for the policy of a form', async () => {
  const own = await startGateway({}, {}, gate);
  own.store.addBucket('photos');
  const headers = { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` };
  const body = new Uint8Array(formBody(signedFields({}), { bytes: Buffer.from('meow') }));
  const send = () => fetch(`${own.endpoint}/photos`, { method: 'POST', headers, body });
  expect(await held(send).finally(() => own.close())).toBe(204);
});

test('a URL that had expired before it arrived is refused', async () => {
  expect(await held(await presigned(62_000))).toBe(403);
});

test('a session whose role is deleted meanwhile is refused', async () => {
  expect(await held(listing(await session()), () => bench.roles.records.clear())).toBe('AccessDenied');
});
