import { expect, test } from '@jest/globals';
import {
  isSuitableServer,
  recommendedAfter,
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
  expect(() => requireSuitableServer('2.12.1')).toThrow(
    new RegExp(`2.12.1 is too old.*Run ${SUPPLIED_SERVER} or later`),
  );
  expect(() => requireSuitableServer('2.14.5')).not.toThrow();
});

test.each(['2.14.10', '2.15.1', '2.15.3'])(
  '%s gets the advice to upgrade to the supplied server',
  (version) => {
    expect(recommendedAfter(version)).toBe(SUPPLIED_SERVER);
  },
);

test.each([SUPPLIED_SERVER, '2.15.10', '2.99.0', ''])('%j gets no such advice', (version) => {
  expect(recommendedAfter(version)).toBeUndefined();
});

test('the version is parsed from the output of the binary', () => {
  expect(serverVersionIn('nats-server: v2.15.1\n')).toBe('2.15.1');
  expect(serverVersionIn('command not found')).toBeUndefined();
});
