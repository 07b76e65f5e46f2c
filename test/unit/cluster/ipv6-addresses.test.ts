// How IPv6 addresses are written, and which one a machine chooses.

import { expect, test } from '@jest/globals';
import { joinHostPort } from '../../../src/base/core/host-port.ts';
import {
  chooseAddress,
  lastingAddress,
  machineAddresses,
} from '../../../src/cluster/layout/machine-address.ts';
import { canonicalHost, nodeHost } from '../../../src/contracts/config/address.ts';

test.each([
  ['192.0.2.1', '192.0.2.1:4222'],
  ['store.example.test', 'store.example.test:4222'],
  ['fd00:8::5', '[fd00:8::5]:4222'],
  ['[::1]', '[::1]:4222'],
])('%s with a port is %s', (host, joined) => {
  expect(joinHostPort({ host, port: 4222 })).toBe(joined);
});

test.each([
  ['FD00:0008:0:0:0:0:0:5', 'fd00:8::5'],
  ['::ffff:192.0.2.1', '192.0.2.1'],
  ['fe80.example.test', 'fe80.example.test'],
])('a node that is given %s gets %s', (typed, stored) => {
  expect(nodeHost(typed)).toBeUndefined();
  expect(canonicalHost(typed)).toBe(stored);
});

test.each(['fe80::1', 'FE80::1%eth0', '[fd00:8::5]', '::', 'ff02::1'])('a node cannot have %s', (typed) => {
  expect(nodeHost(typed)?.[0]).toContain(typed);
});

test('a machine without IPv4 chooses a lasting address on the interface of its default route', () => {
  const entries = (...all) =>
    all.map((address) => ({ address, cidr: `${address}/64`, family: 'IPv6' as const, internal: false }));
  const interfaces = { wg0: entries('fd00:1::1'), eth0: entries('fe80::1', 'fd00:8::abcd', 'fd00:8::5') };
  const any = '0'.repeat(32);
  const addresses = machineAddresses(interfaces, '', {
    routes: ['lo', 'eth0'].map((name) => `${any} 00 ${any} 00 ${any} 00000400 1 0 3 ${name}`).join('\n'),
    addresses:
      'fd00000800000000000000000000abcd 02 40 00 01 eth0\nfd000008000000000000000000000005 02 40 00 00 eth0',
  });
  expect(chooseAddress(addresses)).toBe('fd00:8::5');
  expect(['fd00:8::abcd', 'fd00:1::1'].map((source) => lastingAddress(source, addresses))).toEqual([
    'fd00:8::5',
    'fd00:1::1',
  ]);
});
