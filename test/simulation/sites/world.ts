// Sites and stores that are connected by links, in simulated time.

import { TestClock } from '../../support/test-clock.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { inTime, Link } from './link.ts';
import { OtherStore } from './other-store.ts';
import { ENABLED, operationOf, ruleTo, Site } from './site.ts';

const SETTLE_ROUNDS_MAX = 500;
const WRITES = new Set(['PutObject', 'DeleteObject', 'CompleteMultipartUpload']);
export const EXISTING = { ExistingObjectReplication: ENABLED };

export class World {
  clock = new TestClock();
  /** By name: a capital letter. */
  sites = {};
  /** Has the name `x`. */
  other;
  /** The routes whose destination refuses writes. */
  refusing = new Set();
  /** The key of each version that was sent. */
  writes = [];
  /** Called after each write that arrived at a destination. */
  afterWrite = async () => {};

  /** `routes`: `AB` stands for replication from A to B. */
  static async create(seed, routes, { bucket = {}, hasVersions = true } = {}) {
    const world = new World(seed, routes);
    await world.clock.advance(Date.UTC(2026, 0, 1));
    world.other = new OtherStore(world.clock, { hasVersions });
    for (const name of new Set(routes.join('').replaceAll('x', ''))) await world.build(name, bucket);
    return world;
  }

  constructor(seed, routes) {
    this.chance = new SeededChance(seed);
    this.routes = routes;
    this.links = new Map(routes.map((route) => [route, new Link(this.clock, this.chance.fork(route))]));
  }

  /** Creates a site with an empty bucket. A site of that name is lost. */
  async build(name, bucket = {}) {
    if (name in this.sites) await this.run(this.sites[name].stop());
    await this.clock.advance(2_000);
    this.sites[name] = await Site.create(this.clock, this.chance.fork(name), bucket);
    this.#start(name);
  }

  async failOver(name) {
    await this.run(this.sites[name].stop());
    this.#start(name);
  }

  #start(name) {
    const senders = this.destinationsOf(name).map((to) => [
      to,
      (request) => this.links.get(name + to).carry(() => this.#deliver(name + to, request)),
    ]);
    this.sites[name].start(Object.fromEntries(senders));
  }

  async #deliver(route, request) {
    const isWrite = WRITES.has(operationOf(request.method, request.query));
    if (isWrite && this.refusing.has(route)) return { kind: 'refused', status: 403, reason: 'AccessDenied' };
    const answer = await (this.sites[route[1]] ?? this.other).answer(request);
    if (isWrite) {
      this.writes.push(request.key);
      await this.afterWrite();
    }
    return answer;
  }

  destinationsOf(name) {
    return this.routes.filter(([from]) => from === name).map(([, to]) => to);
  }

  /** Enables versioning and adds a rule for every route of the sites. */
  async replicate(more = EXISTING, names = Object.keys(this.sites)) {
    for (const name of names) {
      await this.sites[name].setVersioning('Enabled');
      await this.sites[name].setRules(this.destinationsOf(name).map((to) => ruleTo(to, more)));
    }
  }

  /** Runs work that may wait for the clock. No two pieces of work begin in the same millisecond. */
  async run(work) {
    const result = await inTime(this.clock, work);
    await this.clock.advance(1);
    return result;
  }

  /** Replicates until nothing is owed. */
  async settle({ verify = false } = {}) {
    const sites = Object.values(this.sites);
    for (let round = 0; round < SETTLE_ROUNDS_MAX; round += 1) {
      for (const site of sites) await site.scan({ verify: verify && round === 0 });
      if (sites.every(({ isIdle }) => isIdle)) return;
      await this.clock.advance(60_000);
    }
    throw new Error('replication does not end');
  }

  async stop() {
    for (const site of Object.values(this.sites)) await this.run(site.stop());
  }
}
