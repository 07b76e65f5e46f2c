// The routes of one server to the others of its cluster.
//
// A route is a simulated TCP connection, so it suffers what the network does. Its messages are functions
// that the other server calls: they wait in a shared queue, and zeros on the connection stand for them.
// The real server has a second connection for the system account and Raft, so these calls pass the others.

import type { Address, Endpoint } from '../os/network.ts';
import type { Account, ClusterConf } from './server-conf.ts';
import type { NatsServer } from './server.ts';

/** Runs in the process of the server that receives it. */
export type Call = (receiver: NatsServer) => void;

interface CallInTransit {
  readonly call: Call;
  readonly account: Account;
  missingBytes: number;
}

/** The calls that are on their way to each end of a connection. The servers of a world share it. */
export type CallsInTransit = WeakMap<Endpoint, CallInTransit[]>;

const HEAD_BYTES = 100;
const ZEROS = Buffer.alloc(1024 * 1024);
/** A server whose last tick is older than this is paused or has ended. */
const TICK_AGE_MS_MAX = 1_500;

interface Route {
  readonly server: NatsServer;
  /** There are two if both servers dialed at once. Only the first is used for sending. */
  readonly endpoints: Endpoint[];
  unanswered: number;
}

export class Routes {
  /** Every server that this process has had a route to, by name. */
  readonly known = new Map<string, NatsServer>();
  readonly #server: NatsServer;
  readonly #inTransit: CallsInTransit;
  readonly #routes = new Map<string, Route>();
  /** The addresses with a connection that this server has dialed, or is dialing. */
  readonly #dialed = new Map<string, Endpoint | undefined>();
  #pingedMs = 0;

  constructor(server: NatsServer, inTransit: CallsInTransit) {
    this.#server = server;
    this.#inTransit = inTransit;
    this.known.set(server.name, server);
  }

  get servers(): NatsServer[] {
    return Array.from(this.#routes.values(), ({ server }) => server);
  }

  has(name: string): boolean {
    return this.#routes.has(name);
  }

  /** The call is lost if there is no route. */
  send(name: string, call: Call, payloadBytes = 0, account: Account = '$SYS'): void {
    const route = this.#routes.get(name);
    if (route !== undefined) this.#sendOn(route.endpoints[0]!, call, payloadBytes, account);
  }

  /** Takes a connection, which may also be a probe of the port. */
  attach(endpoint: Endpoint): void {
    const close = (): void => this.#close(endpoint);
    const data = (bytes: Buffer): void => {
      for (const { call } of this.#takeArrived(endpoint, bytes.length))
        if (!endpoint.isClosed) call(this.#server);
    };
    endpoint.receiveWith({ data, end: close, failed: close });
    const server = this.#server;
    this.#sendOn(endpoint, ({ routes }) => routes.#admit(server, endpoint.peer));
  }

  /** Dials the configured routes that are missing, and drops those that are no longer configured. */
  dial({ routes, listen }: ClusterConf): void {
    const wanted = routes.map(keyOf);
    for (const [key, endpoint] of this.#dialed)
      if (endpoint !== undefined && !wanted.includes(key)) this.#close(endpoint);
    const reached = [listen, ...this.servers.map(({ conf }) => conf.cluster!.listen)].map(keyOf);
    const { process } = this.#server;
    for (const address of routes) {
      const key = keyOf(address);
      if (reached.includes(key) || this.#dialed.has(key)) continue;
      this.#dialed.set(key, undefined);
      process.machine.network.connect(process, address, (result) => {
        if (typeof result === 'string') return void this.#dialed.delete(key);
        this.#dialed.set(key, result);
        this.attach(result);
      });
    }
  }

  tick(cluster: ClusterConf): void {
    this.dial(cluster);
    const { nowMs, name } = this.#server;
    if (nowMs - this.#pingedMs < cluster.pings.intervalMs - 1) return;
    this.#pingedMs = nowMs;
    for (const route of [...this.#routes.values()]) {
      if (this.#wouldAnswer(route)) route.unanswered = 0;
      else if (route.unanswered >= cluster.pings.unansweredMax) this.#close(route.endpoints[0]!);
      else {
        route.unanswered += 1;
        this.send(route.server.name, ({ routes }) => routes.send(name, () => (route.unanswered = 0)));
      }
    }
  }

  /** Saves the events of a ping whose answer is certain. */
  #wouldAnswer({ server, endpoints: [endpoint] }: Route): boolean {
    const { machine } = this.#server.process;
    const ports = [endpoint!.local.port, endpoint!.peer.local.port];
    const isRunning = server.process.isAlive && this.#server.nowMs - server.tickedMs < TICK_AGE_MS_MAX;
    return isRunning && machine.network.carries(machine, server.process.machine, ports);
  }

  #takeArrived(endpoint: Endpoint, bytes: number): CallInTransit[] {
    const calls = this.#inTransit.get(endpoint) ?? [];
    let leftBytes = bytes;
    for (const account of ['$SYS', '$G'])
      for (const one of calls) {
        const takenBytes = one.account === account ? Math.min(leftBytes, one.missingBytes) : 0;
        one.missingBytes -= takenBytes;
        leftBytes -= takenBytes;
      }
    const waiting = calls.filter(({ missingBytes }) => missingBytes > 0);
    this.#inTransit.set(endpoint, waiting);
    return calls.filter(({ missingBytes }) => missingBytes === 0);
  }

  #sendOn(endpoint: Endpoint, call: Call, payloadBytes = 0, account: Account = '$SYS'): void {
    const calls = this.#inTransit.get(endpoint.peer) ?? [];
    this.#inTransit.set(endpoint.peer, calls);
    const bytes = ZEROS.subarray(0, HEAD_BYTES + payloadBytes);
    calls.push({ call, account, missingBytes: bytes.length });
    endpoint.send(bytes);
  }

  #admit(server: NatsServer, endpoint: Endpoint): void {
    const [own, other] = [this.#server.conf.cluster!, server.conf.cluster!];
    const route = this.#routes.get(server.name) ?? { server, endpoints: [], unanswered: 0 };
    const isDuplicateName = route.server !== server || server.name === this.#server.name;
    if (isDuplicateName || own.name !== other.name || own.password !== other.password)
      return this.#close(endpoint);
    route.endpoints.push(endpoint);
    this.#routes.set(server.name, route);
    this.known.set(server.name, server);
  }

  #close(endpoint: Endpoint): void {
    const route = [...this.#routes.values()].find(({ endpoints }) => endpoints.includes(endpoint));
    if (route !== undefined) this.#routes.delete(route.server.name);
    for (const one of route?.endpoints ?? [endpoint]) one.close();
    for (const [key, dialed] of this.#dialed) if (dialed?.isClosed === true) this.#dialed.delete(key);
  }
}

function keyOf({ host, port }: Address): string {
  return `${host}:${port}`;
}
