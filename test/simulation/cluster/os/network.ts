// TCP between simulated machines. Bytes arrive in order after a random delay, at the rate of the two links.
// While a link is cut they wait, as retransmitted segments do, until the link returns or the connection times
// out. Send buffers are limited, but receive windows are not.

import type { Timer } from '../../../../src/base/platform/clock.ts';
import type { SeededChance } from '../../../support/seeded-chance.ts';
import type { SimTime } from '../../sim-time.ts';
import type { Machine } from './machine.ts';
import type { OsProcess } from './os-process.ts';

/** The defaults of Linux. */
const CONNECT_TIMEOUT_MS = 127_000;
const RETRANSMIT_TIMEOUT_MS = 924_000;
const FIRST_EPHEMERAL_PORT = 32_768;
const SEND_BUFFER_BYTES = 128 * 1024;
/** A shorter wait for a link gets no event of its own, but still delays the bytes that follow. */
const NEGLIGIBLE_MS = 0.3;
const ANY = ['0.0.0.0', '::', ''];

export type ErrorCode = 'ECONNREFUSED' | 'ECONNRESET' | 'ETIMEDOUT' | 'EHOSTUNREACH';

/** Every callback runs in the process of its endpoint. */
export interface Receiver {
  data(bytes: Buffer): void;
  /** The peer sends nothing more. */
  end(): void;
  failed(code: ErrorCode): void;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Listener extends Address {
  close(): void;
}

interface Binding extends Address {
  readonly process: OsProcess;
  readonly accept: (endpoint: Endpoint) => void;
}

type Segment = Buffer | 'end' | ErrorCode;

export const isLoopback = (host: string): boolean => /^(127\.|::1$|localhost$)/.test(host);

/** One end of a connection. */
export class Endpoint {
  readonly process: OsProcess;
  readonly local: Address;
  peer: Endpoint = this;
  /** The certificate that this end presents, in PEM form. TLS is not simulated beyond that. */
  certificate: string | undefined;
  isClosed = false;
  readonly #network: Network;
  readonly #forget: () => void = () => undefined;
  /** What was sent and has not arrived, and what has arrived and was not read. */
  #outgoing: Segment[] = [];
  readonly #incoming: Segment[] = [];
  #outgoingBytes = 0;
  #onRoom: (() => void) | undefined;
  #receiver: Receiver | undefined;
  #isSending = false;
  #hasEnded = false;
  #timeout: Timer | undefined;

  constructor(network: Network, process: OsProcess, local: Address) {
    this.#network = network;
    this.process = process;
    this.local = local;
    const cancel = process.onExit(() => {
      if (process.machine.isOn) this.close();
      else this.#abandon();
    });
    process.endpoints.add(this);
    this.#forget = () => {
      cancel();
      process.endpoints.delete(this);
    };
  }

  /** Delivers what has arrived so far, in a later event, and everything that follows. */
  receiveWith(receiver: Receiver): void {
    this.#receiver = receiver;
    if (this.#incoming.length > 0) this.process.after(0, () => this.#read());
  }

  /** The caller must not change `bytes` afterwards. */
  send(bytes: Buffer): void {
    if (!this.isClosed && !this.#hasEnded && bytes.length > 0) this.#enqueue(bytes);
  }

  /** Calls `action` in this process when the send buffer holds all that was sent, which may be at once. */
  whenBuffered(action: () => void): void {
    if (this.#outgoingBytes <= SEND_BUFFER_BYTES) action();
    else this.#onRoom = action;
  }

  /** Ends this direction only. */
  end(): void {
    if (this.isClosed || this.#hasEnded) return;
    this.#hasEnded = true;
    this.#enqueue('end');
  }

  /** What was sent still arrives. Whatever the peer sends from now on is answered with a reset. */
  close(): void {
    this.end();
    this.isClosed = true;
    this.#forget();
  }

  /** Holds back everything on this connection until `Network.restore`. */
  stall(): void {
    const port = Math.max(this.local.port, this.peer.local.port);
    this.#network.cut(this.process.machine, this.peer.process.machine, port);
  }

  /** Resets the connection at both ends, as a firewall does that has lost its state. */
  reset(): void {
    for (const end of [this, this.peer]) {
      end.#discard();
      // Each process needs an event of its own.
      this.#network.time.after(0, () => end.#arrive(['ECONNRESET']));
    }
  }

  #abandon(): void {
    this.isClosed = true;
    this.#discard();
  }

  #discard(): void {
    this.#outgoing = [];
    this.#outgoingBytes = 0;
    this.#onRoom = undefined;
  }

  #enqueue(segment: Segment): void {
    this.#outgoing.push(segment);
    if (Buffer.isBuffer(segment)) this.#outgoingBytes += segment.length;
    if (this.#isSending) return;
    this.#isSending = true;
    this.#transmit();
  }

  #transmit(): void {
    const [from, to] = [this.process.machine, this.peer.process.machine];
    const network = this.#network;
    network.time.after(network.delayMs(from, to), () => {
      if (this.#outgoing.length > 0 && !network.carries(from, to, [this.local.port, this.peer.local.port])) {
        this.#timeout ??= network.time.after(RETRANSMIT_TIMEOUT_MS, () => {
          this.#discard();
          this.#arrive(['ETIMEDOUT']);
        });
        network.whenChanged(() => this.#transmit());
        return;
      }
      this.#timeout?.cancel();
      this.#timeout = undefined;
      if (!network.usesLinks(from, to)) return this.#deliver(this.#outgoingBytes);
      const { bytes, durationMs } = from.link.sendTo(to.link, this.#outgoingBytes, network.time.nowMs);
      if (durationMs < NEGLIGIBLE_MS) this.#deliver(bytes);
      else network.time.after(durationMs, () => this.#deliver(bytes));
    });
  }

  #deliver(bytes: number): void {
    const segments = this.#take(bytes);
    this.#isSending = this.#outgoing.length > 0;
    if (this.#isSending) this.#transmit();
    if (this.#onRoom !== undefined && this.#outgoingBytes <= SEND_BUFFER_BYTES) {
      this.process.after(0, this.#onRoom);
      this.#onRoom = undefined;
    }
    if (!this.peer.isClosed) this.peer.#arrive(segments);
    else if (segments.some((segment) => Buffer.isBuffer(segment))) this.peer.#enqueue('ECONNRESET');
  }

  #take(bytes: number): Segment[] {
    const outgoing = this.#outgoing;
    this.#outgoingBytes = Math.max(0, this.#outgoingBytes - bytes);
    if (this.#outgoingBytes === 0) return outgoing.splice(0);
    let leftBytes = bytes;
    const at = outgoing.findIndex((segment) => Buffer.isBuffer(segment) && (leftBytes -= segment.length) < 0);
    const split = outgoing[at] as Buffer;
    outgoing[at] = split.subarray(leftBytes);
    return [...outgoing.splice(0, at), split.subarray(0, leftBytes)].filter(({ length }) => length > 0);
  }

  #arrive(segments: readonly Segment[]): void {
    for (const segment of segments) this.#incoming.push(segment);
    this.process.run(() => this.#read());
  }

  #read(): void {
    const receiver = this.#receiver;
    while (receiver !== undefined && !this.isClosed && this.#incoming.length > 0) {
      const mark = this.#incoming.findIndex((segment) => !Buffer.isBuffer(segment));
      const [first, ...rest] = this.#incoming.splice(0, mark === -1 ? Infinity : Math.max(1, mark));
      if (first === 'end') receiver.end();
      else if (typeof first === 'string') {
        this.#abandon();
        this.#forget();
        receiver.failed(first);
      } else receiver.data(rest.length === 0 ? first! : Buffer.concat([first, ...rest] as Buffer[]));
    }
  }
}

export class Network {
  readonly time: SimTime;
  readonly machines = new Map<string, Machine>();
  /** Multiplies the delay of every link. */
  slowness = 1;
  /** A machine whose traffic uses no link, as if its programs ran on each machine that they talk to. */
  colocated: Machine | undefined;
  readonly #chance: SeededChance;
  readonly #bindings = new Set<Binding>();
  /** The directions that drop packets, each for one port or for all. */
  readonly #cuts = new Set<string>();
  #waiting: (() => void)[] = [];
  #lastPort = FIRST_EPHEMERAL_PORT;

  constructor(time: SimTime, chance: SeededChance) {
    this.time = time;
    this.#chance = chance;
  }

  attach(machine: Machine): void {
    this.machines.set(machine.address, machine);
  }

  /** Drops the packets from one machine to another, or only those of connections with `port`. */
  cut(from: Machine, to: Machine, port?: number): void {
    this.#cuts.add(`${from.name} ${to.name} ${port ?? ''}`);
    this.retransmit();
  }

  restore(): void {
    this.#cuts.clear();
    this.retransmit();
  }

  /** Whether TCP makes progress between the machines, which needs packets in both directions. */
  carries(one: Machine, other: Machine, ports: readonly number[] = []): boolean {
    if (![one, other].every(({ isOn, isPaused }) => isOn && !isPaused)) return false;
    if (this.#cuts.size === 0) return true;
    const links = [`${one.name} ${other.name}`, `${other.name} ${one.name}`];
    const cuts = links.flatMap((link) => ['', ...ports].map((port) => `${link} ${port}`));
    return !cuts.some((cut) => this.#cuts.has(cut));
  }

  usesLinks(from: Machine, to: Machine): boolean {
    return from !== to && from !== this.colocated && to !== this.colocated;
  }

  delayMs(from: Machine, to: Machine): number {
    return from === to ? 0.05 : this.slowness * (0.1 + 0.9 * this.#chance.fraction() ** 4);
  }

  /** Calls `action` once, when a link or a machine has changed. */
  whenChanged(action: () => void): void {
    this.#waiting.push(action);
  }

  retransmit(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const action of waiting) this.time.after(200 * this.#chance.fraction(), action);
  }

  /** `accept` runs in `process`. Port 0 chooses a free one. */
  listen(
    process: OsProcess,
    { host, port }: Address,
    accept: Binding['accept'],
  ): Listener | 'EADDRINUSE' | 'EADDRNOTAVAIL' {
    const { machine } = process;
    if (!ANY.includes(host) && !isLoopback(host) && host !== machine.address) return 'EADDRNOTAVAIL';
    if (this.#bindingAt(machine, { host, port }) !== undefined) return 'EADDRINUSE';
    const binding = { process, host, port: port === 0 ? (this.#lastPort += 1) : port, accept };
    const close = (): void => void this.#bindings.delete(binding);
    this.#bindings.add(binding);
    process.onExit(close);
    return { host, port: binding.port, close };
  }

  /** `done` runs in `process`. The other end is accepted before it, unless its process is paused. */
  connect(process: OsProcess, to: Address, done: (result: Endpoint | ErrorCode) => void): void {
    const from = process.machine;
    const machine = isLoopback(to.host) || ANY.includes(to.host) ? from : this.machines.get(to.host);
    if (machine === undefined) return void process.after(1, () => done('EHOSTUNREACH'));
    let isOver = false;
    const timeout = process.after(CONNECT_TIMEOUT_MS, () => {
      isOver = true;
      done('ETIMEDOUT');
    });
    const attempt = (): void => {
      if (isOver || !process.isAlive) return;
      if (!this.carries(from, machine, [to.port])) return this.whenChanged(attempt);
      timeout.cancel();
      const result = this.#establish(process, machine, to);
      process.after(2 * this.delayMs(machine, from), () => done(result));
    };
    this.time.after(this.delayMs(from, machine), attempt);
  }

  #establish(process: OsProcess, machine: Machine, to: Address): Endpoint | ErrorCode {
    const binding = this.#bindingAt(machine, to);
    if (binding === undefined) return 'ECONNREFUSED';
    const host = isLoopback(to.host) ? '127.0.0.1' : process.machine.address;
    const near = new Endpoint(this, process, { host, port: (this.#lastPort += 1) });
    const far = new Endpoint(this, binding.process, to);
    [near.peer, far.peer] = [far, near];
    binding.process.after(0, () => (this.#bindings.has(binding) ? binding.accept(far) : far.close()));
    return near;
  }

  #bindingAt(machine: Machine, { host, port }: Address): Binding | undefined {
    const covers = (bound: string): boolean => bound === host || ANY.includes(bound) || ANY.includes(host);
    return [...this.#bindings].find(
      (binding) => binding.process.machine === machine && binding.port === port && covers(binding.host),
    );
  }
}
