// Signatures, settings, stored formats and the shared limit of webhooks.

import { expect, test } from '@jest/globals';

import { SecretCipher } from '../../../../src/auth/secret-cipher.ts';
import { isOperatorNote } from '../../../../src/metadata/subjects.ts';
import { systemClock as clock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { deriveSecret } from '../../../../src/base/platform/master-key.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { systemRandom as random } from '../../../../src/base/platform/random.ts';
import { AccountQueue } from '../../../../src/features/webhooks/account-queue.ts';
import { enforceLimits } from '../../../../src/features/webhooks/backlog-limits.ts';
import { secretName } from '../../../../src/features/webhooks/endpoint.ts';
import { generateSecret, signatureHeaders } from '../../../../src/features/webhooks/signature.ts';
import { WebhookMetrics } from '../../../../src/features/webhooks/webhook-metrics.ts';
import { WebhookSender } from '../../../../src/features/webhooks/webhook-sender.ts';
import { withSettings } from '../../../../src/features/webhooks/webhook-settings.ts';
import { droppedByAccount, StatusStore, withDrop } from '../../../../src/features/webhooks/webhook-status.ts';
import { WEBHOOKS } from '../../../../src/features/webhooks/webhook-records.ts';
import { openGate } from '../../../support/open-gate.ts';

const SECRET = 'whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw';
const cipher = new SecretCipher(deriveSecret(Buffer.alloc(32, 7), 'webhook secrets v1'));
/** Version 1 of the formats. Never change these samples. */
const GOLDEN_RECORD =
  '{"v":1,"name":"hook","id":"0123456789abcdef","url":"http://127.0.0.1:1/s3","accounts":["*"],"secrets":["l7BObBjdOY3shY5VD0I1/gALJuX2IVq+uIZydBJI7WtnHBtRCVQMo8UByJATCCCzQGj6/5GmjAD9vGYoqN7IVq4W"],"discard":{"sequence":9,"storedMs":1767323045678}}';
const GOLDEN_STATUS =
  '{"v":1,"dropped":3,"droppedBy":["111122223333:3"],"lastDropMs":1767323045678,"lastDropReason":"overflow"}';
const stored = WEBHOOKS.decode(Buffer.from(GOLDEN_RECORD));
const set = (settings, before = stored) => withSettings(before, settings, { cipher, random });
const event = (sequence, orderingKey) => ({ sequence, orderingKey, storedMs: 0, bytes: 1000 });

test('the signature matches the test vector of the Standard Webhooks libraries', () => {
  const message = { id: 'msg_p5jXN8AQM9LWM0D4loKWxJek', body: '{"test": 2432232314}' };
  expect(signatureHeaders(message, [SECRET], 1_614_265_330_999)).toEqual({
    'webhook-id': message.id,
    'webhook-timestamp': '1614265330',
    'webhook-signature': 'v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=',
  });
});

test('stored records and statuses still decode, and records belong in backups', async () => {
  expect(cipher.decrypt(secretName(stored, 'secret'), stored.secrets[0])).toBe(SECRET);
  expect(isOperatorNote(WEBHOOKS.subject('hook'))).toBe(true);
  const status = await new StatusStore({ read: async () => ({ payload: Buffer.from(GOLDEN_STATUS) }) }).read(
    'id',
  );
  expect([...droppedByAccount(status)]).toEqual([['111122223333', 3]]);
});

test('a status fits into a value of the KV bucket, however many accounts lose events', () => {
  let status = { dropped: 0, droppedBy: [], failure: 'x'.repeat(300), lastDeliveryMs: Date.now() };
  for (let at = 0; at < 500; at += 1)
    status = withDrop(status, {
      account: String(1e11 + at),
      events: 1e12,
      reason: 'not-allowed',
      atMs: Date.now(),
    });
  expect(JSON.stringify(status).length).toBeLessThan(3_800);
});

test.each([
  [{ url: 'hooks/s3' }, 'The URL is not valid'],
  [{ url: 'file:///tmp/hook' }, 'The URL is not valid'],
  [{ url: 'https://me:pw@127.0.0.1/' }, 'use a bearer token'],
  [{ ca: 'text' }, 'no effect on an http URL'],
  [{ url: 'https://127.0.0.1/', ca: 'text' }, 'not a certificate'],
  [{ secret: 'hunter2' }, 'whsec_ followed by'],
  [{ secret: 'whsec_c2hvcnQ=' }, 'whsec_ followed by'],
  [{ bearer_token: 'a\r\nb: c' }, 'printable ASCII'],
  [{ bearer_token: 'a', unset: ['bearer_token'] }, 'both sets and unsets'],
])('%j is refused', (settings, message) => {
  expect(() => set(settings)).toThrow(message);
});

test('a rotation never removes a secret by itself', () => {
  expect(set({ secret: SECRET }).secrets).toHaveLength(1);
  const three = set({ secret: generateSecret(random) }, set({ secret: generateSecret(random) }));
  expect(three.secrets.at(-1)).toBe(stored.secrets[0]);
  expect(() => set({ secret: generateSecret(random) }, three)).toThrow('--drop-old-secrets');
  expect(set({ secret: generateSecret(random), unset: ['old_secrets'] }, three).secrets).toHaveLength(1);
});

test('the next event of a key waits for a dropped one that is still in flight', () => {
  const queue = new AccountQueue('account', clock, () => {});
  queue.add(event(1, 'a'));
  const attempt = queue.take();
  expect(queue.dropWhile(() => true)).toEqual({ events: 1, sequence: 1 });
  queue.add(event(2, 'a'));
  expect(queue.take()).toBeUndefined();
  attempt.retry(60_000);
  const next = queue.take();
  expect(next.event.sequence).toBe(2);
  next.finish();
  expect([queue.isEmpty, queue.isFailing, queue.bytes]).toEqual([true, false, 0]);
});

test('at the shared limit only the largest backlogs lose events', () => {
  const parts = { cipher, clock, random, logger: silentLogger, metrics: new WebhookMetrics(noMetrics) };
  const senders = [500, 300, 20].map((events) => {
    const sender = new WebhookSender(parts, stored, { dropped: 0, droppedBy: [] });
    for (let at = 1; at <= events; at += 1) sender.add('account', event(at, `key${at}`));
    return sender;
  });
  enforceLimits(senders, { events: 1000, bytes: 200_000 });
  expect(senders.map(({ events, status }) => [events, status.dropped])).toEqual([
    [90, 410],
    [90, 210],
    [20, 0],
  ]);
});

test.each([
  ['drops events that were stored before the clock went back', 0, 1],
  ['leaves the events of a new stream', 1, 3],
])('a request to discard %s', async (_title, laterMs, left) => {
  const { storedMs } = stored.discard;
  const table = { get: () => stored, catchUp: () => new Promise(() => undefined) };
  const parts = {
    table,
    gate: openGate(),
    cipher,
    clock,
    random,
    logger: silentLogger,
    metrics: new WebhookMetrics(noMetrics),
  };
  const sender = new WebhookSender(parts, stored, { v: 1, dropped: 0, droppedBy: [] });
  sender.add('111111111111', { ...event(8, 'a'), storedMs: storedMs + 3_600_000 });
  for (const sequence of [9, 10])
    sender.add('222222222222', { ...event(sequence, 'b'), storedMs: storedMs + laterMs });
  sender.dispatch();
  expect(sender.events).toBe(left);
});
