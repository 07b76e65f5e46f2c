// Whether a NATS server syncs every write, asked where it says so: its monitoring port.

import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from '@jest/globals';
import type { NatsConfig } from '../../../../src/contracts/config/config.ts';
import { parseConfig } from '../../../../src/contracts/config/load-config.ts';
import { syncsEveryWrite } from '../../../../src/cluster/nats-server/nats-monitor.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';

let nats: TestNats | undefined;
const servers: Server[] = [];

afterEach(async () => {
  await nats?.stop();
  nats = undefined;
  for (const server of servers.splice(0)) server.close();
});

function configured(...urls: readonly string[]): NatsConfig {
  const text = `version = 1
region = "r"
[rs]
data = 1
parity = 0
[[storage]]
id = 1
host = "127.0.0.1"
port = 9
[nats]
urls = ["nats://127.0.0.1:4222"]
sync_interval_always = true
monitor_url = ${JSON.stringify(urls)}
`;
  return parseConfig(text, { file: 'x', directory: '/', overrides: {}, readSecret: () => '' }).nats;
}

/** Answers as nats-server does when nothing is set: JetStream then syncs every two minutes. */
async function monitorOf(answer: object, status = 200): Promise<string> {
  const server = createServer((_request, response) => {
    response.writeHead(status).end(JSON.stringify(answer));
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const LAZY = { server_id: 'N', jetstream: { config: { sync_interval: 120_000_000_000 } } };

test('the report of a server that it syncs every write is trusted', async () => {
  nats = await startNats();
  const { monitorUrl } = nats.server;
  expect(await syncsEveryWrite(configured(monitorUrl), silentLogger)).toBe(true);
  expect(await syncsEveryWrite(configured(`${monitorUrl}/`), silentLogger)).toBe(true);
  const lazy = configured(monitorUrl, await monitorOf(LAZY));
  await expect(syncsEveryWrite(lazy, silentLogger)).rejects.toMatchObject({
    code: 'server-unsuitable',
    message: expect.stringMatching(/before they are on its disk.*sync_interval: always/),
  });
});

test('if no server answers, the configuration is trusted, and this is reported', async () => {
  const lines: string[] = [];
  const logger = { ...silentLogger, warn: (line: string) => void lines.push(line) };
  const unusableUrls = [
    await monitorOf({ hello: 'world' }),
    await monitorOf(LAZY, 403),
    'http://127.0.0.1:9',
  ];
  expect(await syncsEveryWrite(configured(...unusableUrls), logger)).toBe(false);
  expect(lines).toHaveLength(3);
  expect(lines[0]).toMatch(/cannot query/);
  expect(await syncsEveryWrite(configured(), logger)).toBe(false);
});
