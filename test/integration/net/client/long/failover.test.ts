// One table of scenarios for both clients. Node 1 is near, node 2 reaches the client's NATS server from
// another machine, and node 3 is beside another server. The handlers only record their calls.

import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, test } from '@jest/globals';
import { S3Error } from '../../../../../src/contracts/s3-errors.ts';
import { deriveNkey } from '../../../../../src/net/bus/nkey.ts';
import { connectStore } from '../../../../../src/net/client/index.ts';
import { BusFixture, serve } from '../../../../support/bus-fixture.ts';
import { buildGoProgram, canBuildGoPrograms } from '../../../../../scripts/test/go-program.ts';
import { startNats } from '../../../../support/nats-server.ts';
import { until } from '../../../../support/until.ts';

const OPERATIONS = ['HeadObject', 'PutObject', 'DeleteObject'];
const [READ, PUT, DELETE] = OPERATIONS;
const GENERAL = JSON.stringify(OPERATIONS.map((name) => `s3.${name.toLowerCase()}`));
const ANY = '[">"]';
const TIMEOUT_MS = 300_000;
const directory = mkdtempSync(join(tmpdir(), 'predastore-failover-'));
let goProgram;

afterAll(() => rmSync(directory, { recursive: true }));

const CLIENTS = {
  async TypeScript(url, seed) {
    const store = await connectStore({
      servers: url.split(','),
      auth: seed ? { kind: 'nkey', seed } : { kind: 'password', user: 'caller', password: 'secret' },
    });
    const call = (name, Key) =>
      store[name[0].toLowerCase() + name.slice(1)]({ Bucket: 'photos', Key }).then(() => 'ok', String);
    return { call, close: () => store.close() };
  },
  async Go(url, seed) {
    goProgram ??= buildGoProgram(new URL('caller.go', import.meta.url), directory);
    const keyFile = join(directory, 'client.nk');
    if (seed) writeFileSync(keyFile, seed);
    const child = spawn(await goProgram, seed ? [url, keyFile] : [url.replace('//', '//caller:secret@')]);
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const call = async (name, key) => {
      child.stdin.write(`${name} ${key}\n`);
      return (await lines.next()).value;
    };
    return { call, close: () => child.kill() };
  },
};

class Site {
  readonly calls = [];
  readonly nodes = {};
  /** Of node 1. */
  near = { bus: undefined, problem: undefined, onCall: () => undefined };
  onFarCall = () => Promise.resolve();
  isStoredBeforeCancelling = false;
  client;
  observer;
  fixture;

  async start(fixture) {
    this.fixture = fixture;
    const buses = await Promise.all([1, 2, 3].map((id) => fixture.bus(`node ${id}`)));
    moveAway(buses[1]);
    buses[2].control.nats.info.server_id = 'another';
    Object.defineProperty(buses[2].control.nats, 'info', { value: buses[2].control.nats.info });
    for (const [index, bus] of buses.entries()) await this.startNode(index + 1, bus);
    this.near.bus = buses[0];
    this.observer = await fixture.plain();
  }

  async startNode(id, bus) {
    const operations = OPERATIONS.map((name) => serve(name, async (call) => this.#handle(id, call)));
    const cannotServe = () => (id === 1 ? this.near.problem : undefined);
    this.nodes[id] = await this.fixture.node(id, {
      bus,
      operations,
      cannotServe,
      issueWriteToken: randomUUID,
    });
  }

  async #handle(node, { parameters, context: { writeToken, cancels } }) {
    this.calls.push({ node, key: parameters.Key, writeToken, cancels });
    if (node === 1) this.near.onCall();
    else await this.onFarCall();
    if (cancels !== undefined && !this.isStoredBeforeCancelling) throw new S3Error('WriteCancelled');
    return { result: {} };
  }

  readonly silence = () => void (this.near.bus.control.nats.publish = () => undefined);

  /** Makes a call that must succeed, and returns the requests that the nodes have handled for it. */
  async call(name) {
    const key = randomUUID();
    expect(await this.client.call(name, key)).toBe('ok');
    return this.calls.filter((call) => call.key === key);
  }

  async nodesOf(name, count = 12) {
    const nodes = new Set();
    for (let made = 0; made < count; made += 1) for (const { node } of await this.call(name)) nodes.add(node);
    return [...nodes].sort().join();
  }

  /**
   * Unlike `until`, this does not pass over a call that fails. It outlasts the 30 s after a late probe, in
   * which consecutive reads go to the same node.
   */
  async untilServedBy(nodes, name) {
    let found;
    for (let round = 0; round < 500 && (found = await this.nodesOf(name)) !== nodes; round += 1)
      await sleep(200);
    expect(found).toBe(nodes);
  }

  /** The requests of the first call that meets `fault` on the near node. */
  async callInto(fault, name) {
    await this.untilServedBy('1', name);
    this.near.onCall = fault;
    for (;;) {
      const requests = await this.call(name);
      if (requests[0].node === 1) return requests;
    }
  }
}

function moveAway({ control }) {
  control.current = { socket: { localAddress: 'one machine', remoteAddress: 'another' } };
}

function configOf(subjects) {
  const caller = `{ user: caller, password: secret, permissions: { publish: ${subjects} } }`;
  return `authorization { users: [{ user: node, password: secret }, ${caller}] }\nno_auth_user: node`;
}

async function restrictCaller(server, subjects) {
  const file = join(server.directory, `${server.name}.conf`);
  writeFileSync(file, readFileSync(file, 'utf8').replace(ANY, subjects));
  process.kill(server.pid, 'SIGHUP');
  await until(async () => (await server.logTail()).includes('Reloaded server configuration'));
}

const SCENARIOS = {
  async 'stays with the near node, and probes only before a write that cannot be cancelled'(site) {
    const requests = site.observer.subscribe('s3.*', { callback: () => undefined });
    const count = () => site.observer.flush().then(() => requests.getReceived());
    for (const [name, messages] of Object.entries({ [READ]: 12, [PUT]: 12, [DELETE]: 24 })) {
      await until(async () => {
        await site.call(name);
        const before = await count();
        return (await site.nodesOf(name)) === '1' && (await count()) - before === messages;
      });
    }
    const tokens = site.calls.flatMap(({ writeToken }) => writeToken ?? []);
    expect(tokens.length).toBeGreaterThan(12);
    expect(new Set(tokens).size).toBe(tokens.length);
  },
  async 'uses all nodes if none is near'(site) {
    moveAway(site.near.bus);
    for (const name of [READ, PUT]) await site.untilServedBy('1,2,3', name);
  },
  async 'uses all nodes if it may use only the general subjects'(site, server) {
    await restrictCaller(server, GENERAL);
    for (const name of [READ, PUT]) await site.untilServedBy('1,2,3', name);
  },
  async 'keeps reading when the subject of the near node is taken from it'(site, server) {
    await site.untilServedBy('1', READ);
    await Promise.all([restrictCaller(server, GENERAL), site.untilServedBy('1,2,3', READ)]);
  },
  async 'loses an operation whose general subject is taken from it'(site, server) {
    await site.untilServedBy('1', DELETE);
    await restrictCaller(server, '{ deny: "s3.deleteobject" }');
    await until(async () => (await site.client.call(DELETE, 'key')) !== 'ok');
    expect(await site.call(READ)).toHaveLength(1);
  },
  async 'repeats a write that has reached no node, because the last one has just stopped'(site) {
    for (const id of [2, 3]) await site.nodes[id].stop(10_000);
    await site.untilServedBy('1', PUT);
    await site.nodes[1].stop(10_000);
    const restart = sleep(500).then(() => site.startNode(1, site.near.bus));
    expect(await site.call(PUT).finally(() => restart)).toHaveLength(1);
  },
  async 'leaves a node that is not ready, and returns to it'(site) {
    for (const [problem, nodes] of [
      [undefined, '1'],
      ['it lags', '2,3'],
      [undefined, '1'],
    ]) {
      site.near.problem = problem;
      for (const name of OPERATIONS) await site.untilServedBy(nodes, name);
    }
  },
  async 'leaves a node that stops'(site) {
    for (const name of OPERATIONS) await site.untilServedBy('1', name);
    await site.nodes[1].stop(10_000);
    for (const name of OPERATIONS) expect(await site.nodesOf(name)).not.toContain('1');
  },
  async 'uses all nodes after SlowDown'(site) {
    const refuseOnce = () => {
      site.near.onCall = () => undefined;
      throw new S3Error('SlowDown');
    };
    await until(
      async () => (await site.callInto(refuseOnce, READ))[1].node !== 1 || (await site.nodesOf(READ)) !== '1',
    );
  },
  async 'repeats a read whose node goes silent'(site) {
    expect((await site.callInto(site.silence, READ)).at(-1).node).not.toBe(1);
  },
  async 'cancels a write whose node goes silent, and repeats it with a new token'(site) {
    const [write, ...later] = await site.callInto(site.silence, PUT);
    expect(later).toMatchObject([{ cancels: write.writeToken }, { writeToken: expect.any(String) }]);
    expect(later[1].writeToken).not.toBe(write.writeToken);
  },
  async 'does not repeat a write that the silent node has stored'(site) {
    site.isStoredBeforeCancelling = true;
    const [write, ...later] = await site.callInto(site.silence, PUT);
    expect(later).toMatchObject([{ cancels: write.writeToken, writeToken: undefined }]);
  },
  async 'sends a silent node no write that cannot be cancelled'(site) {
    await site.untilServedBy('1', DELETE);
    site.silence();
    expect(await site.nodesOf(DELETE, 3)).not.toContain('1');
  },
};

async function returnsHome(connect) {
  const { seed, publicKey } = deriveNkey(Buffer.alloc(32), 'client');
  const config = configOf(ANY).replace('users: [', `users: [{ nkey: ${publicKey} }, `);
  const nats = await startNats({ servers: 3, config });
  const [home, ...others] = nats.servers;
  const site = new Site();
  site.fixture = new BusFixture(nats.urls);
  const startAt = async (id, { url }) =>
    site.startNode(id, await site.fixture.bus(`node ${id}`, { servers: [url] }));
  try {
    for (const [index, server] of others.entries()) await startAt(index + 2, server);
    await startAt(1, home);
    // The clients take this spelling for the name of another machine.
    const urls = [...others.map(({ port }) => `nats://LOCALHOST:${port}`), home.url];
    site.client = await connect(urls.join(), seed);
    await site.untilServedBy('1', READ);
    await site.nodes[1].stop(10_000);
    await home.restart();
    await nats.waitReady();
    // On a server without a node, a client would use both other nodes.
    for (const endMs = Date.now() + 7_000; Date.now() < endMs; await sleep(200)) await site.call(READ);
    await until(async () => (await site.nodesOf(DELETE, 24)).length === 1);
    const file = join(home.directory, home.name);
    const accepting = readFileSync(`${file}.conf`, 'utf8');
    const reload = (text) => {
      writeFileSync(`${file}.conf`, text);
      process.kill(home.pid, 'SIGHUP');
    };
    const logged = (text) => readFileSync(`${file}.log`, 'utf8').split(text).length - 1;
    reload(accepting.replace(publicKey, deriveNkey(Buffer.alloc(32, 1), 'client').publicKey));
    await until(() => logged('Reloaded server configuration') > 0);
    await startAt(1, home);
    // By default, the NATS libraries close a connection when one server has refused it twice.
    for (; logged('authentication error') < 2; await sleep(200)) await site.call(READ);
    reload(accepting);
    // A move during one of these calls would make it fail.
    site.onFarCall = () => sleep(50);
    await site.untilServedBy('1', DELETE);
  } finally {
    await site.client?.close();
    await site.fixture.close();
    await nats.stop();
  }
}

for (const [language, connect] of Object.entries(CLIENTS)) {
  const run = language !== 'Go' || canBuildGoPrograms() ? test.concurrent : test.skip;
  run.each(Object.keys(SCENARIOS))(
    `the ${language} client %s`,
    async (name) => {
      const nats = await startNats({ config: configOf(ANY) });
      const [fixture, site] = [new BusFixture(nats.urls), new Site()];
      try {
        await site.start(fixture);
        site.client = await connect(nats.server.url);
        await SCENARIOS[name](site, nats.server);
      } finally {
        await site.client?.close();
        await fixture.close();
        await nats.stop();
      }
    },
    TIMEOUT_MS,
  );
  run(
    `the ${language} client returns to its own server between calls, once the node there is ready`,
    () => returnsHome(connect),
    TIMEOUT_MS,
  );
}
