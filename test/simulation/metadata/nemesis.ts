// What happens to a simulated cluster: one fault after another, each with an end.

import { nodeId } from '../../../src/base/core/ids.ts';
import type { SeededChance } from '../../support/seeded-chance.ts';
import { GIVEN_UP_MS } from './real-io.ts';
import type { SimTime } from '../sim-time.ts';
import type { SimBus } from './sim-bus.ts';
import type { SimNode } from './sim-node.ts';
import type { SimPeers } from './sim-peers.ts';
import type { SimServers } from './sim-servers.ts';

export const FAULTS = [
  'losses',
  'late',
  'held-up',
  'kill',
  'kill-at-work',
  'kill-two',
  'kill-all',
  'freeze',
  'absence',
  'absence-of-two',
  'empty-disk',
  'old-giver',
  'cut-off-leader',
  'server-down',
  'election',
  'slow',
] as const;
/** Histories with read leases also have a node whose view is steadily behind, and may be removed meanwhile. */
export const LEASE_FAULTS = [
  ...FAULTS,
  'distant',
  'distant',
  'distant',
  'held-up',
  'freeze',
  'expel',
] as const;
/** Histories with peer proofs. These faults are short, or let the nodes go on asking each other. */
export const PEER_FAULTS = [
  ...(['lagging', 'lagging', 'removal', 'removal', 'isolation', 'pause', 'restart'] as const),
  ...(['distant', 'losses', 'cut-off-leader', 'election', 'empty-disk'] as const),
] as const;
export type FaultName = (typeof LEASE_FAULTS | typeof PEER_FAULTS)[number];

/** Holds end early again this long after the members have changed. */
const SETTLED_MS = 2_500;

/** What a fault may reach of the world. */
interface TroubledWorld {
  readonly time: SimTime;
  readonly servers: SimServers;
  readonly bus: SimBus;
  readonly peers?: SimPeers | undefined;
  readonly nodes: readonly SimNode[];
}

type End = () => void | Promise<void>;

export class Nemesis {
  readonly #world: TroubledWorld;
  readonly #chance: SeededChance;
  readonly #from: readonly FaultName[];

  constructor(world: TroubledWorld, chance: SeededChance, from: readonly FaultName[] = FAULTS) {
    this.#world = world;
    this.#chance = chance;
    this.#from = from;
  }

  async run(isQuiet: () => boolean): Promise<void> {
    const chance = this.#chance;
    const { time } = this.#world;
    while (!isQuiet() && this.#from.length > 0) {
      const name = chance.pick(this.#from);
      time.note(name);
      const end = await this.#beginnings[name]();
      await time.sleep(chance.integer(50, 4_000));
      await end();
      await time.sleep(chance.integer(20, 1_500));
    }
  }

  readonly #beginnings: Readonly<Record<FaultName, () => End | Promise<End>>> = {
    losses: () => {
      const { bus } = this.#world;
      bus.loss = 0.2 * this.#chance.fraction();
      bus.lateness = 0.2 * this.#chance.fraction();
      return () => Object.assign(bus, { loss: 0, lateness: 0 });
    },
    late: () => {
      this.#world.bus.lateness = 0.4;
      return () => (this.#world.bus.lateness = 0);
    },
    'held-up': () => {
      const { bus, servers } = this.#world;
      bus.holds = true;
      servers.lagMs = this.#chance.integer(0, 500);
      return () => {
        bus.holds = false;
        servers.lagMs = 0;
      };
    },
    distant: () => {
      const { bus, nodes } = this.#world;
      bus.distant = { process: this.#chance.pick(nodes).process, delayMs: this.#chance.integer(100, 600) };
      return () => (bus.distant = undefined);
    },
    lagging: () => this.#lag(),
    isolation: () => {
      const { peers, nodes } = this.#world;
      peers!.isolated = this.#chance.pick(nodes).id;
      return () => (peers!.isolated = undefined);
    },
    pause: () => {
      const { process } = this.#chance.pick(this.#world.nodes);
      process.freeze();
      return () => process.thaw();
    },
    restart: () => {
      void this.#kill(1)();
      return this.#lag();
    },
    // The node is removed while it is paused, wakes up and goes on serving, and at last joins again.
    removal: async () => {
      const [removed, other] = this.#chance.shuffled(this.#world.nodes);
      const { process } = removed!;
      process.freeze();
      const removing = other!.plane?.members.forget(nodeId(removed!.id)).catch(() => false);
      await Promise.race([removing, other!.process.ended]);
      process.thaw();
      const endLag = this.#lag();
      return async () => {
        removed!.kill();
        removed!.start();
        await this.#world.time.sleep(500);
        await endLag();
      };
    },
    // The node keeps serving until it learns of its removal, and becomes a member again at its next start.
    expel: async () => {
      const { bus, nodes, time } = this.#world;
      const [node, other] = this.#chance.shuffled(nodes);
      await time.sleep(SETTLED_MS);
      bus.distant = { process: node!.process, delayMs: this.#chance.integer(300, 900) };
      other!.plane?.members.forget(nodeId(node!.id)).catch(() => undefined);
      return () => {
        bus.distant = undefined;
        node!.kill();
        node!.start();
      };
    },
    slow: () => {
      const { servers } = this.#world;
      servers.slowness = this.#chance.integer(5, 100);
      return () => (servers.slowness = 1);
    },
    kill: () => this.#kill(1),
    'kill-two': () => this.#kill(2),
    'kill-all': () => this.#kill(3),
    'kill-at-work': () => {
      const node = this.#chance.pick(this.#world.nodes);
      node.worksLeft = this.#chance.integer(0, 5);
      return () => node.start();
    },
    // For so long that others no longer wait for it: records leave the stream that it has not seen, or that it is about to replace.
    freeze: async () => {
      const { process } = this.#chance.pick(this.#world.nodes);
      process.freeze();
      await this.#world.time.sleep(
        this.#chance.chance(0.5) ? this.#longMs() : this.#chance.integer(50, 5_000),
      );
      return () => process.thaw();
    },
    absence: () => this.#absence(1),
    'absence-of-two': () => this.#absence(2),
    'empty-disk': () => {
      const node = this.#chance.pick(this.#world.nodes);
      node.empty();
      return () => this.#comeBack([node]);
    },
    // A node with an empty disk may ask one that was away for long.
    'old-giver': async () => {
      const [old, empty] = this.#chance.shuffled(this.#world.nodes);
      old!.kill();
      await this.#world.time.sleep(this.#longMs());
      empty!.empty();
      return () => this.#comeBack([old!, empty!]);
    },
    // One link after the other.
    'cut-off-leader': async () => {
      const { servers, time } = this.#world;
      const leader = servers.all.find(({ isLeader }) => isLeader);
      for (const other of this.#chance.shuffled(servers.all)) {
        if (leader === undefined || other === leader) continue;
        servers.cut(leader, other);
        await time.sleep(this.#chance.integer(0, 3_000));
      }
      return () => servers.mend();
    },
    'server-down': () => {
      const { servers } = this.#world;
      const server = this.#chance.pick(servers.all);
      servers.stop(server);
      return () => servers.start(server);
    },
    election: () => {
      this.#world.servers.handOver();
      return () => undefined;
    },
  };

  /** The views are behind the commits, but not so far that the nodes stop asking each other. */
  #lag(): End {
    const { servers } = this.#world;
    servers.lagMs = this.#chance.integer(30, 90);
    return () => (servers.lagMs = 0);
  }

  #kill(count: number): End {
    const nodes = this.#chance.shuffled(this.#world.nodes).slice(0, count);
    for (const node of nodes) node.kill();
    return () => nodes.forEach((node) => node.start());
  }

  async #absence(count: number): Promise<End> {
    const nodes = this.#chance.shuffled(this.#world.nodes).slice(0, count);
    for (const node of nodes) node.kill();
    await this.#world.time.sleep(this.#longMs());
    return () => this.#comeBack(nodes);
  }

  /** A node may die while it transfers its view. */
  async #comeBack(nodes: readonly SimNode[]): Promise<void> {
    const { time } = this.#world;
    for (const node of nodes) node.start();
    if (!this.#chance.chance(0.4)) return;
    const giver = this.#chance.pick(this.#world.nodes);
    await time.sleep(this.#chance.integer(5, 1_500));
    giver.kill();
    await time.sleep(this.#chance.integer(10, 3_000));
    giver.start();
  }

  #longMs(): number {
    return GIVEN_UP_MS + this.#chance.integer(1_000, 8_000);
  }
}
