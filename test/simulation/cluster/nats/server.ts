// One running server: its start, configuration, log, signals and periodic work.

import { createHash } from 'node:crypto';
import { nodeFsOf } from '../os/files/node-fs.ts';
import type { Address, Endpoint, Network } from '../os/network.ts';
import type { OsProcess } from '../os/os-process.ts';
import { Broker } from './broker.ts';
import { ClientConnection } from './client-connection.ts';
import { JetStream } from './jetstream.ts';
import { fileErrorOf, type FileSystem } from './journal.ts';
import { notImplemented } from './message.ts';
import { Routes, type CallsInTransit } from './routes.ts';
import { parseServerConf, type ServerConf } from './server-conf.ts';
import { serveSystemReports } from './system-reports.ts';

const TICK_MS = 1_000;
/** The time for handing over the leadership of Raft groups. */
const SHUTDOWN_MS = 20;
const PEER_ID_DIGITS = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';

interface Surroundings {
  readonly process: OsProcess;
  readonly network: Network;
  readonly inTransit: CallsInTransit;
}

const servers = new WeakMap<OsProcess, NatsServer>();

/** The server that a process runs, for faults and for checks against its true state. */
export function natsServerIn(process: OsProcess | undefined): NatsServer | undefined {
  return process && servers.get(process);
}

export class NatsServer {
  readonly process: OsProcess;
  readonly fs: FileSystem;
  readonly name: string;
  /** Every process has a new one. */
  readonly id: string;
  readonly routes: Routes;
  readonly brokers = { $G: new Broker(this, '$G'), $SYS: new Broker(this, '$SYS') };
  readonly clients = new Set<ClientConnection>();
  conf: ServerConf;
  certificate: string | undefined;
  /** Undefined once it is disabled. */
  jetStream: JetStream | undefined;
  tickedMs: number;
  #delaysConsumers = false;
  readonly #network: Network;
  readonly #peerIds = new Map<string, string>();
  #lastClientId = 0;

  private constructor({ process, network, inTransit }: Surroundings, fs: FileSystem, conf: ServerConf) {
    this.process = process;
    this.#network = network;
    this.fs = fs;
    this.conf = conf;
    this.name = conf.name;
    this.id = `N${process.chance.bytes(12).toString('hex').toUpperCase()}`;
    this.routes = new Routes(this, inTransit);
    this.tickedMs = this.nowMs;
    servers.set(process, this);
  }

  static start(surroundings: Surroundings, file: string): void {
    const { process } = surroundings;
    const fs = nodeFsOf(process) as FileSystem;
    let problem: string | undefined;
    try {
      const conf = parseServerConf(fs.readFileSync(file, 'utf8'));
      problem =
        conf === undefined ? `cannot parse ${file}` : new NatsServer(surroundings, fs, conf).#run(file);
    } catch (error) {
      problem = fileErrorOf(error).message;
    }
    if (problem === undefined) return;
    process.write(`nats-server: ${problem}\n`, 'stderr');
    process.exit(1);
  }

  /** The true time, which all servers share. `process.nowMs()` is the wall clock. */
  get nowMs(): number {
    return this.#network.time.nowMs;
  }

  /** A fault: the server stores messages and answers queries, but its ephemeral consumers deliver nothing. */
  get delaysConsumers(): boolean {
    return this.#delaysConsumers;
  }

  delayConsumers(delays: boolean): void {
    if (this.#delaysConsumers)
      this.process.after(0, () => this.jetStream?.replicas.forEach((replica) => replica.changed()));
    this.#delaysConsumers = delays;
  }

  /** The Raft id that NATS derives from the name of a server. */
  peerId(name: string): string {
    if (!this.#peerIds.has(name)) {
      const digest = createHash('sha256').update(name).digest().subarray(0, 8);
      this.#peerIds.set(
        name,
        Array.from(digest, (byte) => PEER_ID_DIGITS[byte % PEER_ID_DIGITS.length]).join(''),
      );
    }
    return this.#peerIds.get(name)!;
  }

  log(level: 'INF' | 'WRN' | 'ERR', text: string): void {
    const time = new Date(this.process.nowMs()).toISOString().slice(0, -1).replace('T', ' ');
    const line = `[${this.process.pid}] ${time.replaceAll('-', '/')} [${level}] ${text}\n`;
    if (this.conf.logFile === undefined) return this.process.write(line, 'stderr');
    try {
      this.fs.appendFileSync(this.conf.logFile, line);
    } catch (error) {
      this.process.write(`cannot write the log: ${fileErrorOf(error).message}\n`, 'stderr');
    }
  }

  /** Returns why the server cannot start, if it cannot. */
  #run(file: string): string | undefined {
    const { conf, process } = this;
    this.log('INF', `Starting nats-server ${conf.name}`);
    if (conf.certificateFile !== undefined)
      this.certificate = this.fs.readFileSync(conf.certificateFile, 'utf8');
    this.jetStream = new JetStream(this);
    this.jetStream.start();
    serveSystemReports(this);
    const problem =
      this.#listen(conf.monitor, () => notImplemented('the monitoring port')) ??
      this.#listen(conf.cluster?.listen, (endpoint) => this.routes.attach(endpoint)) ??
      this.#listen(conf.listen, (endpoint) =>
        this.clients.add(new ClientConnection(this, endpoint, (this.#lastClientId += 1))),
      );
    if (problem !== undefined) return problem;
    process.signals.on('SIGHUP', () => this.#reload(file));
    for (const signal of ['SIGTERM', 'SIGINT']) process.signals.on(signal, () => this.#shutDown());
    this.log('INF', 'Server is ready');
    this.#tick();
    return undefined;
  }

  #listen(address: Address | undefined, accept: (endpoint: Endpoint) => void): string | undefined {
    if (address === undefined) return undefined;
    const result = this.#network.listen(this.process, address, accept);
    return typeof result === 'string'
      ? `cannot listen on ${address.host}:${address.port}: ${result}`
      : undefined;
  }

  #tick(): void {
    this.tickedMs = this.nowMs;
    for (const client of this.clients) client.tick();
    if (this.conf.cluster !== undefined) this.routes.tick(this.conf.cluster);
    this.jetStream?.tick();
    this.process.after(TICK_MS, () => this.#tick());
  }

  /** The real server refuses the whole file if it changes a setting that needs a restart. */
  #reload(file: string): void {
    const fixedOf = ({ name, listen, store, cluster }: ServerConf): string =>
      JSON.stringify([name, listen, store, cluster?.listen]);
    try {
      const conf = parseServerConf(this.fs.readFileSync(file, 'utf8'));
      if (conf === undefined || fixedOf(conf) !== fixedOf(this.conf))
        return this.log('ERR', 'Failed to reload server configuration');
      this.conf = conf;
    } catch (error) {
      return this.log('ERR', `Failed to reload server configuration: ${fileErrorOf(error).message}`);
    }
    if (this.conf.cluster !== undefined) this.routes.dial(this.conf.cluster);
    this.log('INF', 'Reloaded server configuration');
  }

  #shutDown(): void {
    this.log('INF', 'Initiating Shutdown...');
    this.jetStream?.stop();
    this.process.after(SHUTDOWN_MS, () => this.process.exit(0));
  }
}
