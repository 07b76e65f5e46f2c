// A node trusts the addresses of an access key only if every NATS server that can reach it has told them.

import { expect, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { askLoginAddresses } from '../../../../src/net/bus/logins/login-addresses.ts';

/** The node is connected to server A. */
function addressesWith(answers) {
  const ask = async (subject) => {
    const answer = answers[subject.split('.').at(-1)];
    if (answer === undefined) throw new PredastoreError('peer-unreachable', 'no answer');
    return Buffer.from(JSON.stringify(answer));
  };
  return askLoginAddresses({ ask, nats: { info: { server_id: 'A' } } } as never, 'KEY');
}

const A = { routes: ['B'], addresses: ['192.0.2.1'] };

test('the addresses of all routed servers count, and a server without routes is not needed', async () => {
  const B = { routes: ['A', 'C'], addresses: [] };
  const C = { routes: ['B'], addresses: ['192.0.2.3'] };
  expect(await addressesWith({ A, B, C })).toEqual(['192.0.2.1', '192.0.2.3']);
  expect(await addressesWith({ A: { ...A, routes: [] } })).toEqual(['192.0.2.1']);
});

test('the addresses are unknown if a routed server is silent or does not know its own', async () => {
  expect(await addressesWith({ A })).toBeUndefined();
  expect(await addressesWith({ A, B: { routes: ['A'] } })).toBeUndefined();
});
