// A command after which an operator may wipe a machine does not succeed on what it has not checked.

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { ClusterAccess } from '../../../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';
import { untilDrained } from '../../../../src/tools/cli/commands/ring-calls.ts';
import { rs } from '../../../../src/tools/cli/commands/rs.ts';
import { retire } from '../../../../src/tools/cli/routine/retire.ts';

/** The calls are replaced, so nothing connects to this address. */
const nats = 'nats://127.0.0.1:1';
const IDS = [1, 2, 3, 4];
const answerOf = (result) => ({ node: 1, kind: 'answer', result });

function connect(calls) {
  const common = { storageNodes: async () => IDS, close: async () => {} };
  jest.spyOn(NodeCalls, 'connect').mockResolvedValue({ ...common, ...calls });
}

beforeEach(() => {
  let nowMs = 0;
  jest.spyOn(systemClock, 'monotonicMs').mockImplementation(() => nowMs);
  jest.spyOn(systemClock, 'sleep').mockImplementation(async (ms) => void (nowMs += ms));
  for (const stream of [process.stdout, process.stderr]) jest.spyOn(stream, 'write').mockReturnValue(true);
});
afterEach(() => jest.restoreAllMocks());

/** Node 4 is silent unless `status` says otherwise. Returns the changes of the ring that were requested. */
function cluster({ lostPage, status = () => undefined }) {
  const changes = [];
  const replies = {
    AdminHealth: { state: 'degraded', summary: '', reasons: [], caught_up: true },
    AdminStatus: {},
  };
  connect({
    report: async (id) => (id === 4 ? status() : {}),
    askAny: async (name, request) => (name === 'AdminListLost' ? lostPage(request.after) : replies[name]),
    ask: async (_node, _name, { action }) => {
      if (action !== undefined) changes.push(action);
      return answerOf({ nodes: IDS.map((node) => ({ node, state: 'active' })) });
    },
  });
  return changes;
}

const waitingOnLastPage = (node) => (after) =>
  after === '' ? { objects: [], next: 'more' } : { objects: [{ waiting_for: [node] }], next: '' };

describe.each(['retire', 'replace'])('node %s --force refuses', (subcommand) => {
  const run = () => retire({ subcommand, args: ['4'], flags: { nats, force: true } });

  test('if an object waits for the node, although the verdict is only Degraded', async () => {
    const changes = cluster({ lostPage: waitingOnLastPage(4) });
    await expect(run()).rejects.toThrow(/cannot be read without node 4.*"predastore node remove 4 --force"/);
    expect(changes).toEqual([]);
  });

  test('if the check cannot be completed', async () => {
    const changes = cluster({
      lostPage: () => Promise.reject(new PredastoreError('peer-unreachable', 'timed out')),
    });
    await expect(run()).rejects.toThrow('The objects could not be checked (timed out)');
    expect(changes).toEqual([]);
  });

  test('if the node has returned during the check', async () => {
    let status;
    const lostPage = () => {
      status = {};
      return { objects: [], next: '' };
    };
    const changes = cluster({ lostPage, status: () => status });
    await expect(run()).rejects.toThrow('so it is not lost');
    expect(changes).toEqual([]);
  });
});

test('node retire --force removes a node that no object waits for', async () => {
  const changes = cluster({ lostPage: waitingOnLastPage(2) });
  expect(await retire({ subcommand: 'retire', args: ['4'], flags: { nats, force: true } })).toBe(0);
  expect(changes).toEqual(['remove']);
});

test.each([
  [2, ['remove']],
  [4, []],
])(
  'after the join of node replace --force, an object that waits for node %i decides',
  async (node, expected) => {
    let hasJoined = false;
    const changes = [];
    const ring = { nodes: [...IDS, 5].map((id) => ({ node: id, state: 'active', domain: '' })) };
    const token = { id: 'a'.repeat(16), secret: 'b'.repeat(48), caSha256: 'c'.repeat(64), expiresMs: 1 };
    jest.spyOn(ClusterAccess.prototype, 'withClusterKey').mockResolvedValue({ token, request: {} });
    const replies = {
      AdminCreateJoinToken: () => ({ endpoints: [{ host: '127.0.0.1', port: 1 }] }),
      AdminJoinTokens: () => {
        hasJoined = true;
        return { tokens: [{ id: token.id, node: 5 }] };
      },
      AdminHealth: () => ({
        state: 'degraded',
        summary: '',
        reasons: [],
        caught_up: true,
      }),
      AdminListLost: () => ({ objects: hasJoined ? [{ waiting_for: [node] }] : [], next: '' }),
      AdminStatus: () => ({}),
    };
    connect({
      report: async (id) => (id === 4 ? undefined : { ...ring, cluster_version: 5 }),
      askAny: async (name) => replies[name](),
      ask: async (_node, _name, { action }) => {
        if (action !== undefined) changes.push(action);
        return answerOf(ring);
      },
    });
    const outcome = await retire({ subcommand: 'replace', args: ['4'], flags: { nats, force: true } }).catch(
      String,
    );
    expect(outcome).toEqual(node === 4 ? expect.stringContaining('cannot be read without node 4') : 0);
    expect(changes).toEqual(expected);
  },
);

test('node retire refuses a node with a held disk', async () => {
  const changes = cluster({ status: () => ({ disks: [{ held: 'other metadata' }] }) });
  await expect(retire({ subcommand: 'retire', args: ['4'], flags: { nats } })).rejects.toThrow(
    'keeps shards',
  );
  expect(changes).toEqual([]);
});

test('node drain --wait goes on while shards are left, and fails if the drain is cancelled', async () => {
  const members = [
    { node: 4, state: 'draining', shards: 1 },
    { node: 4, state: 'active', shards: 0 },
  ];
  const calls = { ask: async () => answerOf({ nodes: [members.shift()] }) };
  await expect(untilDrained(calls, IDS, 4)).rejects.toThrow('was cancelled');
});

test('rs --wait goes on while one node has work, and fails if that is paused', async () => {
  const states = ['counting', 'counting', 'running', 'waiting', 'paused'];
  const counts = { reencoded_blobs: 0, reencoded_bytes: 0, failures: 0 };
  connect({
    ask: async (node) => {
      const reencoding = { state: node === 4 ? states.shift() : 'done', objects_left: 1, bytes_left: 1 };
      return answerOf({ data_shards: 2, parity_shards: 1, ...counts, reencoding });
    },
  });
  await expect(rs({ subcommand: 'status', args: [], flags: { nats, wait: true } })).rejects.toThrow(
    'is paused',
  );
});
