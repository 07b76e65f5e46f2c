// One random history of two sites: their setup, the requests of clients and operators, faults, and the recovery.

import { ANSWER_AGE_MAX_MS, SILENCE_AGE_MAX_MS } from '../../../../src/features/replication/loss-doubts.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { Clients } from './clients.ts';
import { BUCKET, guideRules } from './guide-rule.ts';
import { DAY_MS } from './predastore-site.ts';
import { World } from './world.ts';

const KINDS = ['one-way', 'two-way', 'two-way', 'two-way', 'other-versioned', 'other-unversioned'];
/** The changes that another kind of store answers with 501. */
const UNIMPLEMENTED = [[], ['acl'], ['acl', 'tagging']];
const STEPS = 60;
const ALL_METHODS = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'];
const METHODS = [ALL_METHODS, ALL_METHODS, ['PUT', 'POST', 'DELETE'], ['DELETE'], ['HEAD']];
const REFUSALS = [
  { status: 403, code: 'AccessDenied' },
  { status: 403, code: 'AccessDenied' },
  { status: 403, code: 'InvalidAccessKeyId' },
  { status: 503, code: 'SlowDown' },
];
const EXPIRY = [
  { Expiration: { Days: 1 } },
  { NoncurrentVersionExpiration: { NoncurrentDays: 1 } },
  { Expiration: { Days: 2 }, NoncurrentVersionExpiration: { NoncurrentDays: 1 } },
  { Expiration: { ExpiredObjectDeleteMarker: true }, NoncurrentVersionExpiration: { NoncurrentDays: 1 } },
];
/** The transfers that are in progress have ended after this time. */
const IN_FLIGHT_MS = 60_000;
const RECOVERY_ROUNDS = 40;

/** The weights of the events. Every history has the usual ones, and about half of the others. */
const USUAL = { put: 8, delete: 2, change: 7, wait: 5, status: 4, recover: 2, repair: 2 };
const OTHERS = {
  deleteVersion: 2,
  expire: 8,
  discard: 2,
  outage: 2,
  proxy: 2,
  refuse: 2,
  pause: 1,
  failOver: 2,
  verify: 2,
  retry: 2,
  toggleAcls: 1,
  reinstall: 1,
  restore: 2,
};
/** A draw of its own decides on losses, so that the stored histories keep their events. */
const LOSS_CHANCES = [0, 0.05, 0.15];
const FAULTS = ['lost', 'lost', 'partly-lost', 'unavailable'];
/** After so many rounds of waiting, the operator discards what has not come back. */
const ROUNDS_BEFORE_DISCARD = 6;

/**
 * Resolves with the violations and the log. With `acceptsAtOnce`, no recovery stays provisional, and
 * the sites neither ask for losses nor note discards.
 */
export async function runHistory(seed, options) {
  const chance = new SeededChance(`history ${seed}`);
  const kind = chance.pick(KINDS);
  const unimplemented = options.acceptsAtOnce ? [] : new SeededChance(`store ${seed}`).pick(UNIMPLEMENTED);
  const world = new World(seed, kind, { ...options, unimplemented, hidesLosses: options.acceptsAtOnce });
  try {
    const reviews = options.acceptsAtOnce ? undefined : new SeededChance(`reviews ${seed}`);
    const losses = options.acceptsAtOnce ? undefined : new SeededChance(`losses ${seed}`);
    await new History(world, chance, { reviews, losses }).run(kind);
  } catch (error) {
    world.model.violate('error', error.stack);
  } finally {
    await world.stop();
  }
  return { violations: world.model.violations, lines: world.lines, timesCaughtUp: world.timesCaughtUp };
}

class History {
  #world;
  #chance;
  #clients;
  #hasLocks;
  #hasOldRule;
  /** By site. */
  #expiry = new Map();
  #backups = new Map();
  #paused = new Set();
  /** The sites whose refill of a restored site the operator has not yet seen to end. */
  #refilling = new Set();
  /** Decides when the operator reviews a recovery. */
  #reviews;
  #provisional = new Set();

  #losses;
  /** By site: until when its lifecycle rules may rely on an earlier answer, or on an earlier silence. */
  #cachedUntilMs = new Map();

  constructor(world, chance, { reviews, losses }) {
    this.#losses = losses;
    this.#world = world;
    this.#reviews = reviews;
    this.#chance = chance;
    this.#clients = new Clients(world, chance.fork('clients'));
    this.#hasLocks = world.sites[1].hasVersions && chance.chance(0.7);
    this.#hasOldRule = chance.chance(0.25);
    for (const site of world.predastores) if (chance.chance(0.8)) this.#expiry.set(site, chance.pick(EXPIRY));
  }

  async run(kind) {
    const [world, chance] = [this.#world, this.#chance];
    const weights = [...Object.entries(USUAL), ...Object.entries(OTHERS).filter(() => chance.chance(0.55))];
    const events = weights.flatMap(([name, weight]) => Array(weight).fill(name));
    world.log(`${kind}, ${this.#hasOldRule ? 'the old rule' : "the guide's rule"}`);
    await this.#setUp();
    const lossChance = this.#losses?.pick(LOSS_CHANCES) ?? 0;
    for (let step = 0; step < STEPS; step += 1) {
      if (this.#losses?.chance(lossChance)) await this.#lose();
      const event = chance.pick(events);
      await (event in this ? this[event]() : this.#clients[event](chance.pick(world.predastores)));
      if (chance.chance(0.5)) await world.pass(chance.integer(1, 3_000));
      for (const site of this.#provisional) if (this.#reviews.chance(0.1)) this.#review(site);
    }
    await this.recover();
  }

  async #setUp() {
    const world = this.#world;
    for (const site of world.sites) await this.#createBucket(site);
    for (const site of world.predastores) await this.#clients.putBeforeVersioning(site);
    for (const site of world.predastores) await this.#configure(site);
    this.#clients.hasLocks = this.#hasLocks;
    for (const site of world.predastores) if (this.#chance.chance(0.5)) await this.#clients.put(site);
    for (const site of world.sources) world.startReplication(site);
    await world.pass(this.#chance.integer(0, 5_000));
    for (const site of world.sources) await this.#installRule(site);
  }

  async #createBucket(site) {
    await (site.ordersByArrival
      ? site.createBucket()
      : site.ask('CreateBucket', { ObjectOwnership: 'ObjectWriter' }));
  }

  async #configure(site) {
    if (site.ordersByArrival) return;
    await site.ask('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
    if (this.#hasLocks)
      await site.ask('PutObjectLockConfiguration', {
        ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled' },
      });
    if (!this.#expiry.has(site)) return;
    const Rules = [{ ID: 'expiry', Status: 'Enabled', Filter: {}, ...this.#expiry.get(site) }];
    await site.ask('PutBucketLifecycleConfiguration', { LifecycleConfiguration: { Rules } });
  }

  async #installRule(site) {
    const world = this.#world;
    if (world.sources.includes(site))
      await site.setRules(guideRules(world.otherThan(site).name, { isOld: this.#hasOldRule }));
  }

  /** Logs the event for one of `sites`, and returns that site. */
  #at(sites, description) {
    const site = this.#chance.pick(sites);
    this.#world.log(`${site.name}: ${description}`);
    return site;
  }

  #wireTo(description) {
    return this.#world.wires.get(this.#at(this.#world.destinations, description));
  }

  #operate(site, request) {
    return this.#world.run(site.replication.status(request));
  }

  wait() {
    return this.#world.pass(this.#chance.integer(1_000, 3 * DAY_MS));
  }

  status() {
    return this.#world.askStatus(this.#chance.pick(this.#world.sources));
  }

  outage() {
    this.#wireTo('is unreachable').link.isUp = false;
  }

  proxy() {
    const proxy = {
      status: this.#chance.pick([200, 200, 403, 404, 405, 502]),
      methods: this.#chance.pick(METHODS),
    };
    this.#wireTo(`a proxy answers ${proxy.methods} with ${proxy.status}`).proxy = proxy;
  }

  refuse() {
    const refusal = { ...this.#chance.pick(REFUSALS), methods: this.#chance.pick(METHODS) };
    this.#wireTo(`refuses ${refusal.methods} with ${refusal.code}`).refusal = refusal;
  }

  repair() {
    this.#wireTo('answers normally').repair();
  }

  async pause() {
    const site = this.#chance.pick(this.#world.sources);
    const action = this.#paused.delete(site) ? 'resume' : 'pause';
    if (action === 'pause') this.#paused.add(site);
    await this.#operate(this.#at([site], action), { action });
  }

  async failOver() {
    const site = this.#at(this.#world.sources, 'another node takes over');
    await this.#world.run(site.stopReplication());
    this.#world.startReplication(site, this.#chance.integer(0, 20_000));
    await this.#world.observe();
  }

  async verify() {
    await (this.#chance.chance(0.25)
      ? this.#refill(this.#chance.pick(this.#world.sources))
      : this.#operate(this.#at(this.#world.sources, 'verify'), { action: 'verify' }));
    await this.#world.observe();
  }

  #refill(site) {
    const refill = { site: this.#world.otherThan(site).name };
    return this.#operate(this.#at([site], 'verify --refill'), { action: 'verify', refill });
  }

  async retry() {
    await this.#world.run(this.#at(this.#world.sources, 'retry').replication.retry());
    await this.#world.observe();
  }

  async expire() {
    const world = this.#world;
    const site = this.#chance.pick(world.predastores);
    if (!this.#expiry.has(site)) return;
    const rows = world.sources.includes(site) ? await world.list(site) : undefined;
    const wire = world.wires.get(world.otherThan(site));
    const hasOldAnswer = world.clock.nowMs() <= this.#cachedUntilMs.get(site);
    const check =
      rows &&
      world.model.watchExpiry(
        site,
        world.otherThan(site),
        rows,
        wire.isSound && !hasOldAnswer && !world.model.hidesDiscards,
      );
    const { lossRate } = wire.link;
    if (!world.model.hidesDiscards) wire.link.lossRate = 0;
    const before = world.model.versionsAt(site);
    await world.act(site, 'expiry', () => site.expire());
    wire.link.lossRate = lossRate;
    const untilMs = world.clock.nowMs() + (wire.isSound ? ANSWER_AGE_MAX_MS : SILENCE_AGE_MAX_MS);
    this.#cachedUntilMs.set(site, Math.max(untilMs, this.#cachedUntilMs.get(site) ?? 0));
    world.log(`${site.name}: lifecycle ${difference(before, world.model.versionsAt(site))}`);
    if (this.#provisional.has(site) && difference(before, world.model.versionsAt(site)) !== '')
      world.model.violate('provisional', `${site.name} ran its lifecycle rule before the acceptance`);
    check?.();
  }

  async #lose() {
    const world = this.#world;
    const site = this.#losses.pick(world.predastores);
    await world.observe();
    const objects = world.model.versionsAt(site).filter(({ isMarker }) => !isMarker);
    if (objects.length === 0) return;
    const [version, fault] = [this.#losses.pick(objects), this.#losses.pick(FAULTS)];
    site.lose(version.copies.get(site).seen, fault);
    world.log(`${site.name}: ${version.name} is ${fault}`);
  }

  async #discardLost(site) {
    const world = this.#world;
    for (const version of world.model.versionsAt(site)) {
      const { seen } = version.copies.get(site);
      if (seen === undefined || !site.isUnreadable(seen)) continue;
      world.log(`${site.name}: lost discard ${version.name}`);
      await world.act(site, 'discard', () => site.discard(seen));
    }
  }

  async discard() {
    const world = this.#world;
    const site = this.#chance.pick(world.predastores);
    const before = world.model.versionsAt(site);
    const objects = before.filter(({ isMarker }) => !isMarker);
    if (objects.length === 0) return;
    const version = this.#chance.pick(objects.slice(-4));
    await world.act(site, 'discard', () => site.discard(version.copies.get(site).seen));
    world.log(`${site.name}: lost discard ${difference(before, world.model.versionsAt(site))}`);
    if (this.#chance.chance(0.6)) await this.#sendBack(version, world.otherThan(site));
  }

  async #sendBack(version, site) {
    if (site.replication === undefined) return;
    // The operator copies the list of lost objects to the other site.
    await this.#world.pass(IN_FLIGHT_MS);
    const copy = version.copies.get(site);
    if (copy?.seen === undefined) return;
    const lost = [{ bucket: BUCKET, key: version.key, version_id: copy.seen.id }];
    const { retried } = await this.#world.run(
      this.#at([site], 'verify --refill --lost').replication.refill(lost),
    );
    copy.isRequested = retried > 0;
    await this.#world.observe();
  }

  async toggleAcls() {
    const world = this.#world;
    const [site] = world.sources;
    const { withoutAcls, onceWithoutAcls } = world.model;
    const ObjectOwnership = withoutAcls.delete(site) ? 'ObjectWriter' : 'BucketOwnerEnforced';
    world.log(`${site.name}: ${ObjectOwnership}`);
    onceWithoutAcls.add(site);
    const OwnershipControls = { Rules: [{ ObjectOwnership }] };
    await world.act(site, 'client', () => site.ask('PutBucketOwnershipControls', { OwnershipControls }));
    if (ObjectOwnership === 'ObjectWriter') return;
    await world.pass(IN_FLIGHT_MS);
    withoutAcls.add(site);
  }

  /** A destination loses its bucket, alone or with the whole installation, and gets an empty one. */
  async reinstall() {
    const [world, chance] = [this.#world, this.#chance];
    const site = chance.pick(world.destinations);
    const isWhole = !site.ordersByArrival && chance.chance(0.5);
    this.#backups.delete(site);
    if (isWhole) await world.run(site.stopReplication());
    world.log(`${site.name}: ${isWhole ? 'is installed again' : 'loses its bucket'}`);
    await this.#strike(site, () => (isWhole ? site.reinstall() : site.erase()));
    if (isWhole) for (const sites of [this.#provisional, world.unreviewed]) sites.delete(site);
    if (isWhole) world.startReplication(site);
    for (const step of [() => this.#createBucket(site), () => this.#configure(site)]) {
      if (chance.chance(0.5)) await world.pass(chance.integer(0, 20_000));
      if (chance.chance(0.3)) await world.askStatus(world.otherThan(site));
      await step();
    }
    world.log(`${site.name}: has its bucket again`);
    await this.#installRule(site);
  }

  /** Backs up one of two Predastore sites, or restores it from its backup. */
  async restore() {
    const world = this.#world;
    if (world.predastores.length < 2) return;
    const site = this.#chance.pick(world.sites);
    const backup = this.#backups.get(site);
    if (backup === undefined) {
      const hasAcls = !world.model.withoutAcls.has(site);
      this.#backups.set(site, { records: site.backUp(), expect: world.model.backUp(site), hasAcls });
      world.log(`${site.name}: backup`);
      return;
    }
    this.#backups.delete(site);
    await world.run(site.stopReplication());
    world.log(`${site.name}: is restored from its backup`);
    await this.#strike(site, () => site.restore(backup.records));
    backup.expect();
    for (const sites of [this.#provisional, world.unreviewed]) sites.add(site);
    if (this.#reviews === undefined) this.#review(site);
    if (!backup.hasAcls) world.model.withoutAcls.add(site);
    world.startReplication(site);
    // As the guide says. Only a refill returns versions to the bucket that they came from.
    if (world.sources.length === 2) {
      // A backup has no requests, so the operator repeats an unfinished one.
      if (this.#refilling.has(site)) await this.#refill(site);
      await this.#refill(world.otherThan(site));
      this.#refilling.add(world.otherThan(site));
    }
    await world.observe();
  }

  /** Accepts the recovery, or only lets the site replicate. */
  #review(site) {
    const isAccepted = this.#reviews?.chance(0.5) ?? true;
    this.#world.log(`${site.name}: ${isAccepted ? 'recovery accept' : 'may replicate while provisional'}`);
    this.#world.unreviewed.delete(site);
    if (isAccepted) site.recovery.accept();
    else site.recovery.release('replication');
    if (isAccepted) this.#provisional.delete(site);
  }

  #strike(site, disaster) {
    const { model } = this.#world;
    return this.#world.act(site, 'disaster', async () => {
      await disaster();
      model.forget(site);
      model.withoutAcls.delete(site);
    });
  }

  /** Ends all faults, and waits for `--caught-up` at every source, as before a failback. */
  async recover() {
    const world = this.#world;
    world.log('all faults end');
    for (const wire of world.wires.values()) wire.repair();
    for (const site of world.predastores) site.losses.endOutage();
    for (const site of this.#paused) await this.#operate(site, { action: 'resume' });
    this.#paused.clear();
    for (const site of world.unreviewed) this.#review(site);
    for (const site of world.sources) await this.#awaitCaughtUp(site);
    await world.observe();
  }

  async #refillFailed(site) {
    const rows = (await this.#world.list(site)).filter(({ reason }) => reason === 'OriginNeedsRefill');
    if (rows.length === 0) return;
    this.#world.log(`${site.name}: verify --refill --lost`);
    await this.#world.run(site.replication.refill(rows.map((row) => ({ ...row, bucket: BUCKET }))));
  }

  async #awaitCaughtUp(site) {
    const world = this.#world;
    let retries = 0;
    for (let round = 0; round < RECOVERY_ROUNDS; round += 1) {
      const other = world.otherThan(site);
      if (round === ROUNDS_BEFORE_DISCARD && !other.ordersByArrival) await this.#discardLost(other);
      const status = await world.askStatus(site);
      const isIdle = status.exact === true && status.waiting_keys === 0;
      if (isIdle && status.failed_versions === 0) {
        this.#refilling.delete(site);
        return;
      }
      // A refusal may be lasting: a site does not shorten a retention that its own clients have set.
      if (isIdle && retries === 2) return;
      if (isIdle) {
        retries += 1;
        if (!world.model.hidesDiscards) await this.#refillFailed(site);
        await world.run(this.#at([site], 'retry').replication.retry());
      }
      await world.pass(Math.min(2_000 * 2 ** round, 60_000));
    }
    const rows = (await world.list(site)).map(({ key, state, reason }) => `${key} ${state} ${reason}`);
    world.model.violate('progress', `${site.name} does not catch up: ${rows.join('; ')}`);
  }
}

function difference(before, after) {
  const only = (these, those, sign) =>
    these.filter((it) => !those.includes(it)).map(({ name }) => sign + name);
  return [...only(before, after, '-'), ...only(after, before, '+')].join(' ');
}
