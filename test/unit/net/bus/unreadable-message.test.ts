// nats-server answers "no message found" for every read error, so that answer alone proves no absence.

import { expect, test } from '@jest/globals';
import { getFromLeader } from '../../../../src/net/bus/jetstream/kv-bucket.ts';
import { StreamClient } from '../../../../src/net/bus/jetstream/stream-client.ts';

const SUBJECT = '$KV.s3.note';
const NOT_FOUND = { error: { code: 404, err_code: 10_037, description: 'no message found' } };
const messageAt = (seq) => ({ message: { seq, data: '', time: '2026-12-18T17:37:05.1Z' } });

/** The leader's index lists `subjects`, and its reads get `replies` and then NOT_FOUND. */
function connectionTo(subjects, ...replies) {
  const info = { created: '2026-12-18T17:37:05.1Z', state: { last_seq: 9, subjects } };
  const request = (subject) => {
    const reply = subject.includes('STREAM.INFO') ? info : (replies.shift() ?? NOT_FOUND);
    return Promise.resolve({ data: Buffer.from(JSON.stringify(reply)) });
  };
  const nats = { options: {}, request, features: { get: () => ({ ok: true }) } };
  return { request, nats, outbox: { turn: () => Promise.resolve() } };
}

const clientOf = (...answers) => new StreamClient(connectionTo(...answers), 'KV_s3');
const LISTED = { [SUBJECT]: 1 };
const UNREADABLE = { kind: 'unanswered', reason: expect.stringContaining('cannot read it') };

test('a message is absent only if the index of subjects lacks it too', async () => {
  expect(await clientOf(undefined).last(SUBJECT, 1)).toEqual({ kind: 'none' });
  expect(await clientOf(LISTED).last(SUBJECT, 1)).toEqual(UNREADABLE);
});

test('a message that was appended between the two requests is returned', async () => {
  const outcome = await clientOf(LISTED, NOT_FOUND, messageAt(9)).last(SUBJECT, 1);
  expect(outcome).toMatchObject({ kind: 'message', message: { sequence: 9 } });
});

test('no message follows a sequence only if the last one precedes it', async () => {
  expect(await clientOf(undefined).next(SUBJECT, 5, 1)).toEqual({ kind: 'none' });
  expect(await clientOf(LISTED, NOT_FOUND, messageAt(4)).next(SUBJECT, 5, 1)).toEqual({ kind: 'none' });
  expect(await clientOf(LISTED, NOT_FOUND, messageAt(5)).next(SUBJECT, 5, 1)).toEqual(UNREADABLE);
  expect(await clientOf(LISTED).next(SUBJECT, 5, 1)).toEqual(UNREADABLE);
});

test('the same holds for a key of a KV bucket', async () => {
  expect(await getFromLeader(connectionTo(undefined), 's3', 'note', 1)).toBeNull();
  await expect(getFromLeader(connectionTo(LISTED), 's3', 'note', 1)).rejects.toThrow('cannot read it');
});
