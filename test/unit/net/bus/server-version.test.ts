import { expect, test } from '@jest/globals';
import {
  isSuitableServer,
  newerPatchOf,
  requireSuitableServer,
  serverVersionIn,
  SUPPLIED_SERVER,
} from '../../../../src/net/bus/server-version.ts';

test.each([
  ['2.12.6', false],
  ['2.13.99', false],
  ['1.15.0', false],
  ['', false],
  ['2.14.0', true],
  ['2.14.0-RC.1', true],
  ['2.15.1', true],
  ['3.0.0', true],
])('a server of version %j is suitable: %j', (version, suitable) => {
  expect(isSuitableServer(version)).toBe(suitable);
});

test('a server that is too old is refused with the version to run', () => {
  expect(() => requireSuitableServer('2.12.1')).toThrow(/2\.12\.1 is too old.*Run 2\.14 or later/);
  expect(() => requireSuitableServer('2.14.5')).not.toThrow();
});

test('a newer patch release is recommended only if one is known', () => {
  expect(newerPatchOf('2.14.5')).toMatch(/^2\.14\.\d+$/);
  const newest = newerPatchOf('2.15.0')!;
  expect(newerPatchOf(newest)).toBeUndefined();
  expect(newerPatchOf('2.15.99')).toBeUndefined();
  expect(newerPatchOf('2.99.0')).toBeUndefined();
});

test('the version is parsed from the output of the binary', () => {
  expect(serverVersionIn('nats-server: v2.15.1\n')).toBe('2.15.1');
  expect(serverVersionIn('command not found')).toBeUndefined();
});

test('the server that Predastore supplies itself gets no advice to upgrade', () => {
  expect(newerPatchOf(SUPPLIED_SERVER)).toBeUndefined();
  expect(newerPatchOf('2.14.9')).toBe('2.14.10');
});
