// Detects a growing backlog on the routes between this node's NATS server and the others, and on its
// connections to nodes that read too slowly to find the sender themselves.
//
// Raft has routes of its own, those of the system account. Commits and their replies share the others with
// logins. NATS queues without a limit for a route, and behind a slow link no node notices a backlog.

import type { AuthCallout, Route } from '../../../net/bus/logins/auth-callout.ts';

/** Above what the windows of a few dozen body streams can queue. */
const BACKLOG_BYTES_MAX = 32 * 1024 * 1024;
/** A route that delivers less between two readings is idle or broken, and its other end is not asked. */
const BUSY_BYTES_MIN = 64 * 1024;

/** By how many bytes the backlogs that are above the limit have grown since the previous reading. */
export interface BacklogGrowth {
  /** On the routes from this server. */
  readonly sent: number;
  /** On the routes to it. */
  readonly received: number;
}

export type RoutedServer = Pick<AuthCallout, 'id' | 'listRoutes' | 'listNodeConnections'>;

export class RouteBacklogs {
  readonly #server: RoutedServer;
  #outgoing: readonly Route[] = [];
  #incoming: readonly Route[] = [];

  constructor(server: RoutedServer) {
    this.#server = server;
  }

  async read(): Promise<BacklogGrowth> {
    const own = this.#server.id;
    const outgoing = (
      await Promise.all([this.#server.listRoutes(own), this.#server.listNodeConnections()])
    ).flat();
    const busy = outgoing.filter(
      (route) => route.receivedBytes - (earlier(this.#outgoing, route)?.receivedBytes ?? 0) >= BUSY_BYTES_MIN,
    );
    // A server that does not answer must not hide the backlog of the others.
    const answers = await Promise.allSettled(busy.map(({ to }) => this.#server.listRoutes(to)));
    const incoming = answers
      .flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
      .filter(({ to }) => to === own);
    const growth = { sent: growthOf(this.#outgoing, outgoing), received: growthOf(this.#incoming, incoming) };
    this.#outgoing = outgoing;
    this.#incoming = incoming;
    return growth;
  }
}

function earlier(routes: readonly Route[], { id }: Route): Route | undefined {
  return routes.find((route) => route.id === id);
}

function growthOf(before: readonly Route[], now: readonly Route[]): number {
  const growths = now
    .filter(({ pendingBytes }) => pendingBytes > BACKLOG_BYTES_MAX)
    .map((route) => route.pendingBytes - (earlier(before, route)?.pendingBytes ?? 0));
  return Math.max(0, ...growths);
}
