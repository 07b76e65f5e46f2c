// A client sends its secret access key only to an embedded server, and never in clear text over a network.

import { expect, test } from '@jest/globals';
import { loginOptions } from '../../../../src/net/bus/logins/access-key-login.ts';

const KEY = { accessKeyId: 'AKIAEXAMPLE', secretAccessKey: 'secret' };
const EMBEDDED = { server_name: 'predastore-2', auth_required: true };
const EXTERNAL = { server_name: 'spinifex-nats-1', auth_required: true };

function sentTo(server, isOptional = true, key: object = KEY) {
  const { checkServer, authenticator } = loginOptions(key as never, isOptional);
  checkServer({ info: EMBEDDED, isEncrypted: true, address: '192.0.2.1', ...server });
  return authenticator();
}

test('an embedded server gets the secret over TLS or loopback, with the token of a session', () => {
  expect(sentTo({})).toEqual({ user: 'AKIAEXAMPLE', pass: 'secret' });
  for (const address of ['127.0.0.2', '::1', '::ffff:127.0.0.1'])
    expect(sentTo({ isEncrypted: false, address })).toMatchObject({ pass: 'secret' });
  expect(sentTo({}, true, { ...KEY, sessionToken: 'token' })).toMatchObject({ pass: 'secret:token' });
});

test('the secret never crosses a network in clear text', () => {
  expect(() => sentTo({ isEncrypted: false })).toThrow(/does not use TLS/);
});

test('a key that is only set in the environment is not sent to an external server', () => {
  expect(sentTo({ info: EXTERNAL })).toBeUndefined();
  expect(sentTo({ info: { server_name: 'predastore-1' } })).toBeUndefined();
  expect(() => sentTo({ info: EXTERNAL }, false)).toThrow(/external NATS server/);
});
