// A firewall or a route that rejects a probe counts as a blocked port.

import { Socket } from 'node:net';
import { afterEach, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { probePort } from '../../../../src/base/platform/port-probe.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';

afterEach(() => void jest.restoreAllMocks());

test('a lost SYN does not make an open port silent', async () => {
  let attempts = 0;
  jest.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket, [, onConnect]) {
    attempts += 1;
    if (attempts === 2) setImmediate(onConnect);
    return this;
  });
  const port = { host: '127.0.0.1', port: 9991, protocol: 'tcp' } as const;
  expect(await probePort(port, { clock: systemClock, random: systemRandom })).toEqual({ kind: 'open' });
});

test.each([
  ['EACCES', 'silent'],
  ['EINVAL', 'silent'],
  ['EMFILE', 'error'],
])('a connection that fails with %s gives the result %s', async (code, kind) => {
  jest.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket) {
    return this.destroy(Object.assign(new Error(code), { code }));
  });
  const port = { host: '127.0.0.1', port: 9991, protocol: 'tcp' } as const;
  expect(await probePort(port, { clock: systemClock, random: systemRandom })).toMatchObject({ kind });
});
