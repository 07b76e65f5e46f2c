// Two sites, the wires between them and the model of what their clients see.

import { confirmedStatus, isCaughtUp } from '../../../../src/tools/cli/commands/replication.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { inTime } from '../link.ts';
import { ArrivalStore } from './arrival-store.ts';
import { Model } from './model.ts';
import { PredastoreSite } from './predastore-site.ts';
import { Wire } from './wire.ts';

const START_MS = Date.UTC(2026, 0, 1);

export class World {
  clock = new TestClock({ startMs: START_MS });
  lines = [];
  model = new Model(this.clock, (line) => this.log(line));
  /** By site: the wire that leads to it. */
  wires = new Map();
  /** How often a status said that nothing waits. */
  timesCaughtUp = 0;
  /** The restored sites whose replication the operator has not allowed yet. */
  unreviewed = new Set();

  /** `kind`: `one-way`, `two-way`, `other-versioned` or `other-unversioned`. */
  constructor(seed, kind, { tracesRequests, unimplemented = [], hidesLosses = false }) {
    const { clock } = this;
    const chance = new SeededChance(`world ${seed}`);
    const edge = new PredastoreSite('edge', clock, chance.fork('edge'));
    const second = kind.startsWith('other')
      ? new ArrivalStore(clock, { hasVersions: kind === 'other-versioned', unimplemented })
      : new PredastoreSite('centre', clock, chance.fork('centre'));
    if (second.ordersByArrival)
      second.afterWrite = () => this.model.observe(second, second.look(), 'replication');
    this.sites = [edge, second];
    /** The sites with clients, those with a replication rule, and those that a rule names. */
    this.predastores = this.sites.filter((site) => !site.ordersByArrival);
    this.model.hidesDiscards = hidesLosses;
    for (const site of this.predastores) site.hidesLosses = hidesLosses;
    this.sources = kind === 'two-way' ? this.sites : [edge];
    this.destinations = this.sources.map((site) => this.otherThan(site));
    for (const site of this.sites) {
      const wire = new Wire(clock, chance.fork('wire'), site);
      if (tracesRequests) wire.trace = (line) => this.log(`    at ${site.name}: ${line}`);
      wire.onRequest = (request) => this.#checkSender(this.otherThan(site), request);
      this.wires.set(site, wire);
    }
  }

  otherThan(site) {
    return this.sites.find((other) => other !== site);
  }

  #checkSender(site, { method, key }) {
    if (this.unreviewed.has(site) && method !== 'GET' && method !== 'HEAD')
      this.model.violate(
        'provisional',
        `${site.name} sent ${method} ${key} before the review of its recovery`,
      );
  }

  log(line) {
    this.lines.push(`${((this.clock.nowMs() - START_MS) / 1000).toFixed(1).padStart(7)} ${line}`);
  }

  /** Lets time pass until `work` has ended. */
  async run(work) {
    const [outcome] = await inTime(this.clock, Promise.allSettled([work]));
    if (outcome.status === 'rejected') throw outcome.reason;
    return outcome.value;
  }

  async pass(ms) {
    await this.clock.advance(ms);
    await this.observe();
  }

  async observe(sites = this.sites, cause = 'replication') {
    for (const site of sites) this.model.observe(site, await site.look(), cause);
  }

  /** Runs `work` while no request of replication reaches `site`, so that all changes there have this cause. */
  async act(site, cause, work) {
    const wire = this.wires.get(site);
    wire.isHeld = true;
    try {
      await this.observe([site]);
      return await this.run(work());
    } finally {
      await this.observe([site], cause);
      await this.observe([this.otherThan(site)]);
      wire.isHeld = false;
    }
  }

  startReplication(site, delayMs) {
    if (!this.sources.includes(site)) return;
    const to = this.otherThan(site);
    site.startReplication({ name: to.name, endpoint: this.wires.get(to).endpoint }, delayMs);
  }

  /** As `predastore replication list`. */
  async list(site) {
    const rows = await this.run(site.replication.list());
    await this.observe();
    this.model.checkListing(site, rows);
    return rows;
  }

  /**
   * As `predastore replication status --caught-up`, and checks the other site if it succeeds. It does so too if only
   * excluded versions make it fail, since the guide then lets the operator go on.
   */
  async askStatus(site) {
    const request = () => this.run(site.replication.status());
    const replies = [await request()];
    // The histories go on while a site is silent, so only a possible success is left to the command.
    const status =
      replies[0].waiting_keys > 0
        ? replies[0]
        : await confirmedStatus(async () => replies.pop() ?? request());
    const isDone = isCaughtUp({ ...status, excluded_versions: 0 });
    const { waiting_keys: waiting, failed_versions: failed, excluded_versions: excluded, problem } = status;
    const counts = `${waiting} waiting, ${failed} failed, ${excluded} excluded`;
    const summary = status.state === 'elsewhere' ? 'no leader' : counts;
    this.log(`status at ${site.name}: ${isCaughtUp(status) ? 'caught up' : summary} ${problem}`);
    if (!isDone) return status;
    this.timesCaughtUp += 1;
    const rows = isCaughtUp(status) ? [] : await this.list(site);
    await this.observe();
    await this.model.checkCaughtUp(site, this.otherThan(site), rows);
    return status;
  }

  async stop() {
    for (const site of this.predastores) await this.run(site.stopReplication());
  }
}
