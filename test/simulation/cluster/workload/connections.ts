// The NATS connections of the clients: one that stays with each server, so that a node in a minority is asked
// too, and one that moves between the servers as that of an application does.

import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { messageOf } from '../../../../src/base/core/errors.ts';
import { INBOX_PREFIX } from '../../../../src/cluster/nats-server/nats-permissions.ts';
import { connectBus, type Bus } from '../../../../src/net/bus/connection.ts';
import { deriveNkey } from '../../../../src/net/bus/nkey.ts';
import { createClient, type Client } from '../../../../src/net/client/client.ts';
import type { SeededChance } from '../../../support/seeded-chance.ts';

const CONNECT_TIMEOUT_MS = 3_000;
const RETRY_MS = 15_000;

export interface ConnectionOptions {
  /** The servers need not run yet. */
  readonly natsUrls: readonly string[];
  /** The operator's login is derived from it. */
  readonly clusterKey: Uint8Array;
  /** The authority of the servers as PEM, if they use TLS. */
  readonly ca?: string | undefined;
  readonly note: (text: string) => void;
}

interface Link {
  readonly name: string;
  /** Absent: it uses any server. */
  readonly url?: string;
  open?: { readonly bus: Bus; readonly client: Client };
  nextTryAt: number;
}

export class Connections {
  readonly #options: ConnectionOptions;
  readonly #links: Link[] = [{ name: 'any', nextTryAt: 0 }];
  #isClosed = false;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.add(options.natsUrls);
  }

  add(natsUrls: readonly string[]): void {
    const added = natsUrls.filter((url) => !this.#links.some((link) => link.url === url));
    this.#links.push(...added.map((url) => ({ name: new URL(url).hostname, url, nextTryAt: 0 })));
    if (added.length > 0) this.#links[0].open?.bus.refreshServers();
  }

  /** Opens the connections that were never open, unless that has failed recently. */
  async connect(): Promise<void> {
    const due = this.#links.filter(
      ({ open, nextTryAt }) => open === undefined && nextTryAt <= performance.now(),
    );
    await Promise.all(due.map((link) => this.#open(link)));
  }

  /** One of the connections that are up, if possible not the one named `avoided`. */
  pick(
    chance: SeededChance,
    avoided?: string,
  ): { readonly name: string; readonly client: Client } | undefined {
    void this.connect();
    const usable = this.#links.flatMap(({ name, open }) =>
      open?.bus.control.connected === true ? [{ name, client: open.client }] : [],
    );
    const others = usable.filter(({ name }) => name !== avoided);
    return others.length === 0 ? usable[0] : chance.pick(others);
  }

  /** For a request that the product's client cannot send. */
  get bus(): Bus {
    return this.#links[0].open!.bus;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const { open } of this.#links) {
      open?.client.close();
      await open?.bus.close();
    }
  }

  async #open(link: Link): Promise<void> {
    const { clusterKey, ca, note } = this.#options;
    const links = link.url === undefined ? this.#links : [link];
    link.nextTryAt = Infinity;
    try {
      const bus = await connectBus({
        get servers() {
          return links.flatMap(({ url }) => url ?? []);
        },
        name: `workload ${link.name}`,
        auth: { kind: 'nkey', seed: deriveNkey(clusterKey, 'operator').seed },
        inboxPrefix: INBOX_PREFIX.operator,
        ...(ca !== undefined && { tls: { ca } }),
        connectTimeoutMs: CONNECT_TIMEOUT_MS,
        clock: systemClock,
        random: systemRandom,
        logger: silentLogger,
      });
      // Every second connection acts as if it ran on the machine of its server, and so stays with that node.
      const staysNear = this.#links.indexOf(link) % 2 === 1;
      Object.defineProperty(bus.control, 'localServer', {
        get: () => (bus.control.connected ? bus.control.nats.info?.server_id : undefined),
      });
      if (this.#isClosed) await bus.close();
      else link.open = { bus, client: createClient({ bus, staysNear }) };
    } catch (error) {
      note(`no connection to ${link.name}: ${messageOf(error)}`);
      link.nextTryAt = performance.now() + RETRY_MS;
    }
  }
}
