// Which of several NATS servers a client or a node tries first. Nothing is connected.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { localServerFirst } from '../../../../src/net/bus/local-server.ts';

test.each([
  [['nats://far:4222', 'tls://[::1]:4222'], 'tls://[::1]:4222'],
  [['far', '127.0.0.1'], '127.0.0.1'],
  [['nats://127.0.0.1:4222', 'nats://127.0.0.2:4222'], undefined],
  [['nats://far:4222', 'nats://farther:4222'], undefined],
])('of %j, the only server on this machine is %s', (servers, expected) => {
  expect(localServerFirst(servers, silentLogger).firstServer).toBe(expected);
});
