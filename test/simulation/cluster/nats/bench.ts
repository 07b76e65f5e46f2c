// Simulated NATS servers without nodes, for the tests of the model itself.

import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { SYSTEM_USER } from '../../../support/nats-server.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { SimTime } from '../../sim-time.ts';
import { Machine } from '../os/machine.ts';
import { Network, type Endpoint } from '../os/network.ts';
import type { OsProcess } from '../os/os-process.ts';
import { natsServerProgram } from './nats-server.ts';
import { storedStreamOf, type StoredStream } from './store-layout.ts';

export const STORE = '/nats/store';
const CONF = '/nats/nats.conf';
const CLIENT_PORT = 4222;

interface Answer {
  readonly error?: { readonly description: string };
  readonly seq?: number;
  readonly state?: { readonly last_seq: number };
  readonly cluster?: { readonly leader?: string; readonly replicas?: readonly { readonly name: string }[] };
  readonly data?: { readonly errors?: readonly { readonly error: string }[] };
}

export class NatsBench {
  readonly time = new SimTime();
  readonly chance: SeededChance;
  readonly network: Network;
  readonly machines: readonly Machine[];
  readonly #client: OsProcess;

  /** The servers are named n1, n2 and so on, as in test/support/nats-server.ts. */
  constructor(seed: number, count: number) {
    const { time } = this;
    this.chance = new SeededChance(seed);
    const network = new Network(time, this.chance.fork('network'));
    this.network = network;
    const programs = { 'nats-server': natsServerProgram(network) };
    const [outside, ...machines] = Array.from({ length: count + 1 }, (_, index) => {
      const place = { name: `n${index}`, address: `10.0.0.${index + 1}` };
      return new Machine({ ...place, time, network, programs, chance: this.chance.fork(place.name) });
    });
    this.machines = machines;
    this.#client = outside!.spawn({ argv: ['client'] }, () => undefined)!;
    for (const machine of machines) this.start(machine);
  }

  /** Does nothing if the server runs. */
  start(machine: Machine): void {
    machine.boot();
    if (machine.processes.size > 0) return;
    const routes = this.machines.map(({ address }) => `nats://${address}:6222`).join(', ');
    const cluster = `cluster { name: test, listen: ${machine.address}:6222, routes: [${routes}], ping_interval: "2s" }`;
    const lines = [
      `server_name: ${machine.name}`,
      `server_tags: ["rack:${this.machines.indexOf(machine) % 2}"]`,
      `listen: ${machine.address}:${CLIENT_PORT}`,
      `jetstream { store_dir: "${STORE}", sync_interval: always, max_file_store: 4000000000 }`,
      `accounts { "$SYS": { users: [ { user: ${SYSTEM_USER}, password: ${SYSTEM_USER} } ] } }`,
      this.machines.length > 1 ? cluster : '',
    ];
    machine.files.writeFile(CONF, lines.join('\n'));
    machine.spawn({ argv: ['nats-server', '-c', CONF] });
  }

  signal(machine: Machine, signal: NodeJS.Signals): void {
    for (const process of [...machine.processes.values()]) process.signal(signal);
  }

  run(durationMs: number, isOver = (): boolean => false): Promise<void> {
    const untilMs = this.time.nowMs + durationMs;
    this.time.after(durationMs, () => undefined);
    return this.time.run(untilMs, isOver, () => undefined);
  }

  /** What the disk of `machine` would have after a power cut. */
  stored({ files }: Machine, stream: string): StoredStream | undefined {
    const disk = {
      read: (path: string) => files.contentOf(path, 'synced')?.bytes(),
      list: (path: string) => files.list(path, 'synced'),
    };
    return storedStreamOf(disk, STORE, stream);
  }

  /** Sends one request on a new connection, and resolves with the JSON of its first answer, if any. */
  request(machine: Machine, subject: string, payload = '', isSystem = false): Promise<Answer | undefined> {
    const login = JSON.stringify(isSystem ? { user: SYSTEM_USER, pass: SYSTEM_USER } : {});
    const inbox = `_INBOX.${this.chance.bytes(8).toString('hex')}`;
    return new Promise((resolve) => {
      this.#client.after(2_000, () => resolve(undefined));
      this.#connect(machine, (endpoint) => {
        let received = '';
        const data = (bytes: Buffer): void => {
          const answer = /\nMSG .*\r\n(.*)\r\n/.exec((received += bytes.toString()))?.[1];
          if (answer !== undefined) resolve(JSON.parse(answer));
        };
        endpoint?.receiveWith({ data, end: () => undefined, failed: () => undefined });
        endpoint?.send(
          Buffer.from(
            `CONNECT ${login}\r\nSUB ${inbox} 1\r\nPUB ${subject} ${inbox} ${payload.length}\r\n${payload}\r\n`,
          ),
        );
        this.#client.after(2_000, () => endpoint?.close());
      });
    });
  }

  /** Lets real clients reach the servers through loopback ports, while simulated time follows real time. */
  async bridge(): Promise<{ readonly urls: string[]; stop(): Promise<void> }> {
    const listeners = this.machines.map((machine) =>
      createServer({ noDelay: true }, (socket) =>
        this.#connect(machine, (endpoint) => {
          if (endpoint === undefined) return void socket.destroy();
          const end = (): void => void socket.end();
          endpoint.receiveWith({ data: (bytes) => void socket.write(bytes), end, failed: end });
          socket.on('data', (bytes: Buffer) => endpoint.send(bytes));
          for (const event of ['close', 'error']) socket.on(event, () => endpoint.close());
        }),
      ).listen(0, '127.0.0.1'),
    );
    await Promise.all(listeners.map((listener) => once(listener, 'listening')));
    let isRunning = true;
    const running = (async () => {
      while (isRunning) await Promise.all([this.run(2), sleep(1)]);
    })();
    return {
      urls: listeners.map((listener) => `nats://127.0.0.1:${(listener.address() as AddressInfo).port}`),
      stop: async () => {
        isRunning = false;
        for (const listener of listeners) listener.close();
        await running;
      },
    };
  }

  #connect({ address: host }: Machine, done: (endpoint: Endpoint | undefined) => void): void {
    this.network.connect(this.#client, { host, port: CLIENT_PORT }, (result) =>
      done(typeof result === 'string' ? undefined : result),
    );
  }
}
