// `join` tests the ports in both directions before it uses the token.

import { createSocket } from 'node:dgram';
import { existsSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { JoinClient } from '../../../../src/cluster/enrollment/setup/join-client.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { answerProbes } from '../../../../src/base/platform/port-probe.ts';
import { EnrollmentBench, S3_PORT } from '../../../support/enrollment-bench.ts';

jest.setTimeout(120_000);

const bench = new EnrollmentBench();
const SHARD_PORT = { host: bench.host, port: 9991, protocol: 'udp' } as const;
let shardPort;

beforeAll(async () => {
  await bench.start();
  shardPort = await answerProbes(SHARD_PORT);
});
afterEach(() => void (bench.intercept = undefined));
afterAll(async () => {
  await shardPort.close();
  await bench.close();
});

/** Stands in for a firewall, by changing what the node replies. */
function rewriteReplies(edit: (reply) => void) {
  bench.intercept = (serve) => (incoming, response) => {
    const [writeHead, end] = [response.writeHead.bind(response), response.end.bind(response)];
    response.writeHead = (status) => writeHead(status, { Connection: 'close' });
    response.end = (text) => {
      const reply = JSON.parse(text);
      edit(reply);
      return end(JSON.stringify(reply));
    };
    serve(incoming, response);
  };
}

async function expectRefusal(machine: number, message: RegExp) {
  const token = await bench.token();
  await expect(bench.join(machine, token)).rejects.toThrow(message);
  expect(existsSync(bench.directoriesOf(machine).configDirectory)).toBe(false);
  expect(await bench.stateOf(token)).toBe('open');
  bench.intercept = undefined;
  expect((await bench.join(machine, token)).notices).toEqual([]);
}

test('a machine that cannot reach a shard port is refused, and keeps its token', async () => {
  rewriteReplies(({ ports }) => void (ports && (ports.peers[0].ports[0].port = 9992)));
  await expectRefusal(2, /^this machine cannot reach node 1 at \S+:9992\/udp \(shards, refused\).*firewalls/);
});

test('a machine whose shard port a node cannot reach is refused, and keeps its token', async () => {
  rewriteReplies(({ results }) => void (results && (results[0].result = 'silent')));
  await expectRefusal(3, /^node 1 cannot reach this machine at \S+\.3:9991\/udp \(shards, no answer\)/);
});

test('a cluster of an earlier release is joined with a notice', async () => {
  rewriteReplies((reply) => delete reply.ports);
  const { notices } = await bench.join(4, await bench.token());
  expect(notices).toEqual([expect.stringContaining('earlier release')]);
});

test('a probe that could not be sent is reported in a notice', async () => {
  rewriteReplies(({ results }) => void (results && (results[0].result = 'error')));
  const { notices } = await bench.join(9, await bench.token());
  expect(notices).toEqual([expect.stringMatching(/9991\/udp was not tested/)]);
});

test('a node probes only the address that asks, and only with a valid token', async () => {
  const [token, host] = [await bench.token(), `${bench.network}.5`];
  const machine = { host, peerId: 'a'.repeat(64), retrySecret: 'b'.repeat(64) };
  const probe = (from, secret = token.secret) =>
    new JoinClient({ ...token, secret }, systemClock).probe(
      { host: bench.host, port: S3_PORT },
      machine,
      from,
    );
  let packets = 0;
  const target = createSocket('udp4').on('message', () => (packets += 1));
  await new Promise<void>((resolve) => target.bind(9991, host, resolve));
  try {
    expect(await probe(`${bench.network}.6`)).toEqual({ results: [] });
    await expect(probe(host, '0'.repeat(48))).rejects.toThrow(/secret of the token is wrong/);
    expect(packets).toBe(0);
    expect(await probe(host)).toMatchObject({ results: [{ host, port: 9991, result: 'silent' }] });
    expect(packets).toBeGreaterThan(0);
  } finally {
    target.close();
  }
});
