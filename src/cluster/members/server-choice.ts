// Keeps the NATS connections of a node on the right servers while the metadata members change: on its own
// server if it has one, and never on one that is about to stop.

import type { Bus } from '../../net/bus/connection.ts';
import { natsNodes, type NatsNode } from '../../contracts/config/config.ts';
import type { RequestGate } from '../../s3/gateway/request-gate.ts';
import { natsServerName } from '../nats-server/nats-conf.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

/** Running requests get this long to end before the connections move. Longer ones mostly carry bodies. */
const DRAIN_MS = 1_000;
const RECONNECT_MS = 5_000;

export class ServerChoice {
  readonly #layout: ClusterLayout;
  readonly #gate: RequestGate;
  readonly #buses = new Set<Bus>();

  constructor(layout: ClusterLayout, gate: RequestGate) {
    this.#layout = layout;
    this.#gate = gate;
  }

  /** In the order in which to try them. */
  readonly urls = (): readonly string[] =>
    this.#usable().map(({ natsServer: { host, port } }) => `nats://${joinHostPort({ host, port })}`);

  /** Whether a connection is down, or reaches a cluster although the layout has one server. */
  get isInDoubt(): boolean {
    const isSingle = natsNodes(this.#layout.config).length === 1;
    return [...this.#buses].some(
      ({ control }) => !control.connected || (isSingle && control.nats.info?.cluster !== undefined),
    );
  }

  track(bus: Bus): void {
    this.#buses.add(bus);
    void bus.control.closed.then(() => this.#buses.delete(bus));
    bus.refreshServers();
  }

  /** Updates the lists of servers, and moves the connections that are on a server which is not in them. */
  async apply(): Promise<void> {
    for (const bus of this.#buses) bus.refreshServers();
    const usable = this.#usable();
    const hasOwn = usable[0]?.id === this.#layout.self;
    const wanted = new Set(usable.slice(0, hasOwn ? 1 : undefined).map(natsServerName));
    const misplaced = [...this.#buses].flatMap((bus) => bus.connectionsOutside((name) => wanted.has(name)));
    if (misplaced.length === 0) return;
    const release = this.#gate.hold();
    try {
      await this.#gate.drain(DRAIN_MS);
      await Promise.all(misplaced.map((connection) => connection.reconnect(RECONNECT_MS)));
    } finally {
      release();
    }
  }

  /** Nodes without a server begin with different ones, which spreads their load. */
  #usable(): readonly NatsNode[] {
    const { config, record, self } = this.#layout;
    const { adding = [], removing = [], forming = false } = record?.metadata?.change ?? {};
    const all = natsNodes(config);
    const settled = all.filter(({ id }) => !adding.includes(id) && !removing.includes(id));
    // A server that may not have joined comes last. It is listed because the settled ones may be down.
    const joining = all.filter(({ id }) => adding.includes(id));
    const preferred = forming || settled.length === 0 ? [...settled, ...joining] : settled;
    const own = preferred.findIndex(({ id }) => id === self);
    const first = own >= 0 ? own : self % preferred.length;
    const rotated = [...preferred.slice(first), ...preferred.slice(0, first)];
    return [...rotated, ...joining.filter((node) => !rotated.includes(node))];
  }
}
