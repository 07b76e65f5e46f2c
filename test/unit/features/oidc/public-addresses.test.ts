// Which addresses a tenant's OIDC provider may have. Nothing here opens a connection.

import { expect, test } from '@jest/globals';
import {
  isListedAsPlain,
  isPublicAddress,
  permittedAddresses,
  publicOnly,
} from '../../../../src/features/oidc/public-addresses.ts';

test('only global unicast addresses are public', () => {
  const internal = [
    ...['0.0.0.0', '10.1.2.3', '100.64.0.1', '127.0.0.1', '169.254.0.1', '172.31.0.1', '192.168.0.1'],
    ...['224.0.0.1', '255.255.255.255', '::', '::1', 'fd00::1', 'fe80::1', 'ff02::1', 'not an address'],
    ...['::ffff:10.0.0.1', '::ffff:a00:1', '64:ff9b::a00:1', '2002:a00:1::', '2001::1'],
  ];
  expect(internal.filter(isPublicAddress)).toEqual([]);
  expect(['172.32.0.1', '11.0.0.1', '2a00::1'].filter((address) => !isPublicAddress(address))).toEqual([]);
});

test('an address of NAT64 is as public as the IPv4 address in it', () => {
  const addresses = ['64:ff9b::b00:1', '64:FF9B::11.0.0.1', '64:ff9b::7f00:1', '64:ff9b::1', '64:ff9b::'];
  expect([...addresses, '64:ff9b:1::b00:1'].filter(isPublicAddress)).toEqual(addresses.slice(0, 2));
});

test.each([
  ['2a00:0:0:1::9', ''],
  ['2a00:0:0:2:ffff::9', ''],
  ['2a00:0:0:3::9', '2a00:0:0:3::9'],
  ['2a00:0:0:1::9 11.0.0.2', '11.0.0.2'],
  ['fd00::9 11.0.0.2', ''],
])("of %s, a request may use '%s', because it avoids the machine's IPv6 subnets", (found, permitted) => {
  const machine = [
    { family: 'IPv4', cidr: '11.0.0.1/24' },
    { family: 'IPv6', cidr: '2a00:0:0:1::5/64' },
    { family: 'IPv6', cidr: '2a00:0:0:2::5/128' },
  ];
  const entries = found.split(' ').map((address) => ({ address }));
  const addresses = permittedAddresses(entries, () => machine).map(({ address }) => address);
  expect(addresses.join(' ')).toBe(permitted);
});

test.each(['127.0.0.1', '2130706433', '0x7f.1', '[::1]', '[::ffff:127.0.0.1]'])(
  'the host %s is refused',
  (host) => {
    expect(() => publicOnly(new URL(`https://${host}/`), [])).toThrow('has no public address');
  },
);

test('a listed host is exempt on its own port only', () => {
  expect(publicOnly(new URL('https://127.0.0.1/'), ['127.0.0.1:443'])).toEqual({});
  expect(() => publicOnly(new URL('https://127.0.0.1:8443/'), ['127.0.0.1'])).toThrow(
    'has no public address',
  );
});

test.each([true, false])('a name with an internal address is refused (all addresses: %s)', async (all) => {
  const { lookup } = publicOnly(new URL('https://localhost/'), []);
  const error = await new Promise((resolve) => lookup('localhost', { all }, resolve));
  expect(error.message).toContain('has no public address');
});

test.each([
  ['http://id.internal:8080/realm', 'http://id.internal:8080', true],
  ['http://id.internal:8080/realm', 'id.internal:8080', false],
  ['http://id.internal:8081/realm', 'http://id.internal:8080', false],
  ['http://user@id.internal:8080', 'http://id.internal:8080', false],
])('whether %s may go without TLS if %s is listed: %s', (address, listed, isAllowed) => {
  expect(isListedAsPlain(address, [listed])).toBe(isAllowed);
});
