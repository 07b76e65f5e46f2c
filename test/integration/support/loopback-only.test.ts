// The guard of the test set-up, on stand-ins alone: nothing here tries to reach anybody.

import { execFileSync } from 'node:child_process';
import { lookup } from 'node:dns';
import { Socket } from 'node:net';
import { describe, expect, jest, test } from '@jest/globals';
import { clusterDirectory } from '../../../src/tools/cli/commands/clusters.ts';
import { askingWithin, connectingWithin } from '../../support/loopback-only.ts';

const OUTSIDE = [
  '192.0.2.1',
  '10.0.0.1',
  '128.0.0.1',
  '169.254.169.254',
  's3.amazonaws.com',
  '127.evil.example',
  '2001:db8::1',
];

describe('tests may connect', () => {
  const original = jest.fn();
  const connect = connectingWithin(original);

  test.each([
    [{ host: '127.3.2.1', port: 1 }],
    [[{ host: 'localhost', port: 1 }, null]],
    [{ port: 1 }],
    [{ path: '/run/a.sock' }],
    ['/run/a.sock'],
    [1],
    [1, '127.0.0.1'],
    ['1', '::1'],
  ])('on this machine: %j', (...args) => {
    const socket = {};
    connect.apply(socket, args);
    expect(original.mock.lastCall).toEqual(args);
    expect(original.mock.contexts.at(-1)).toBe(socket);
  });

  test.each(OUTSIDE)('not to %s', (host) => {
    original.mockClear();
    for (const args of [[{ host, port: 443 }], [[{ host, port: 443 }, null]], [443, host], ['443', host]])
      expect(() => connect(...args)).toThrow(`not ${host}`);
    expect(() => askingWithin(original)(host)).toThrow(`not ${host}`);
    expect(original).not.toHaveBeenCalled();
  });
});

test('the guard is in place here, and in the environment of programs', () => {
  expect([Socket.prototype.connect.name, lookup.name]).toEqual([
    'connectWithinLoopback',
    'askWithinLoopback',
  ]);
  const said = execFileSync('sh', ['-c', 'echo $https_proxy $HTTPS_PROXY $AWS_ENDPOINT_URL $AWS_PROFILE'], {
    encoding: 'utf8',
  });
  expect(said.trim().split(' ')).toEqual(Array(3).fill('http://127.0.0.1:9'));
});

test('commands do not find the cluster of `make dev`', () => {
  expect(clusterDirectory()).toMatch(/^\/dev\/null\//);
});
