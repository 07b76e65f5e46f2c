// Policies and trusted proxies share these ranges, so no spelling of an address may change a verdict.

import { expect, test } from '@jest/globals';
import { isLoopback, parseIpRange, plainAddress } from '../../../../src/base/core/ip-range.ts';

const IPV4 = ['192.0.2.1', '::ffff:192.0.2.1', '::FFFF:c000:201', '0:0:0:0:0:ffff:192.0.2.1'];
const IPV6 = ['2001:db8::1', '2001:DB8:0:0:0:0:0:1', '2001:0db8::0.0.0.1'];
/** They embed the IPv4 address, but belong to other senders. */
const LOOKALIKES = ['::192.0.2.1', '64:ff9b::192.0.2.1', '::ffff:0:192.0.2.1'];

test.each([
  ['192.0.2.0/24', IPV4],
  ['0.0.0.0/0', IPV4],
  ['::ffff:192.0.2.1', IPV4],
  ['::ffff:c000:200/120', IPV4],
  ['::ffff:0:0/96', IPV4],
  ['::ffff:192.0.3.0/120', []],
  ['2001:db8::/32', IPV6],
  ['2001:DB8:0::1', IPV6],
  ['::/0', [...IPV6, ...LOOKALIKES]],
  ['::ffff:0:0/95', []],
])('%s contains an address in all of its spellings or in none', (text, expected) => {
  const range = parseIpRange(text);
  expect([...IPV4, ...IPV6, ...LOOKALIKES].filter((address) => range.contains(address))).toEqual(expected);
});

test('a range with a zone leaves out the other interfaces', () => {
  const senders = ['fe80::1%eth0', 'fe80::1%eth1'];
  const among = (text) => senders.filter((address) => parseIpRange(text).contains(address));
  expect(among('fe80::1%eth0')).toEqual(['fe80::1%eth0']);
  expect(among('fe80::/10')).toEqual(senders);
});

test('an address has one plain spelling, and other text stays', () => {
  expect(new Set([...IPV4, ...IPV6].map(plainAddress))).toEqual(new Set([IPV4[0], IPV6[0]]));
  const others = ['', 'Node.example', 'a:b', '::1]/x', '[::1]', 'fe80::1%eth0'];
  expect(others.map(plainAddress)).toEqual(others);
});

test('loopback is recognized in every spelling', () => {
  const loopback = ['127.0.0.2', '::ffff:127.0.0.2', '::1', '0:0:0:0:0:0:0:1'];
  expect([...loopback, ...IPV4, ...IPV6, '::', '::127.0.0.1'].filter(isLoopback)).toEqual(loopback);
});
