// A random history of client requests, configuration changes and failures, checked against a model.
//
// The model knows when a client made each version. After every write of replication:
//   1. the current version of a key at a site is not older than before;
//   2. no version has disappeared, none is listed twice, and one that was deleted at its origin has not come back;
//   3. the other store serves nothing older than a copy that is recorded as completed.
// After the failures have ended, every site has the versions of all sites that replicate to it, the newest one current.

import { expect } from '@jest/globals';
import { versionName } from '../../../src/metadata/subjects.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { EXISTING, World } from './world.ts';

const TOPOLOGIES = [
  ['AB'],
  ['AB', 'BA'],
  ['AB', 'BC'],
  ['AB', 'BC', 'CA'],
  ['AB', 'BA', 'BC', 'CB'],
  ['AB', 'BA', 'AC', 'CA', 'BC', 'CB'],
];
/** Deletions of single versions are not replicated, so the sites need not agree on this key. */
const PURGED_KEY = 'purged';
const KEYS = ['a', 'a/b', PURGED_KEY];
const STEPS = 45;

export async function checkHistory(seed) {
  const chance = new SeededChance(`topology ${seed}`);
  const routes = [...chance.pick(TOPOLOGIES), ...(chance.chance(0.7) ? ['Ax'] : [])];
  const world = await World.create(seed, routes, { hasVersions: chance.chance(0.7) });
  const history = new History(world);
  try {
    await history.run();
  } catch (error) {
    throw new Error(`FAULTS_SEED=${seed} ${routes.join()}\n${history.log.join('\n')}\n${error.message}`, {
      cause: error,
    });
  } finally {
    await world.stop();
  }
}

class History {
  log = [];
  #world;
  #chance;
  #bodies = 0;
  /** When a client wrote the object with an ETag. */
  #writtenAt = new Map();
  /** By site and key: the times of the versions at the last check, newest first. */
  #seen = new Map();
  /** Site and time of the versions that were deleted at their origin. */
  #purged = new Set();
  #violations = [];

  constructor(world) {
    this.#world = world;
    this.#chance = world.chance;
    world.afterWrite = () => this.#check();
  }

  async run() {
    const world = this.#world;
    const names = Object.keys(world.sites);
    for (let step = 0; step < STEPS; step += 1) {
      await this.#step(this.#chance.pick(names));
      for (const site of Object.values(world.sites)) await site.scan();
      await world.clock.advance(this.#chance.pick([1, 1, 500, 3_000, 20_000]));
      expect(this.#violations).toEqual([]);
    }
    await this.#converge();
    const before = world.writes.length;
    await world.settle({ verify: true });
    // A deletion by id can make a skipped version current, and then `verify` rightly sends it.
    const sentAgain = world.writes.slice(before).filter((key) => key !== PURGED_KEY);
    expect({ sentAgain }).toEqual({ sentAgain: [] });
    const lost = this.#chance.pick(world.routes.map(([, to]) => to).filter((to) => to !== 'x'));
    this.log.push(`${lost} is rebuilt`);
    for (const key of KEYS) this.#seen.delete(lost + key);
    this.#purged = new Set([...this.#purged].filter((name) => !name.startsWith(lost)));
    await world.build(lost);
    await this.#converge({ verify: true });
  }

  async #step(name) {
    const [world, chance] = [this.#world, this.#chance];
    const site = world.sites[name];
    const route = chance.pick(world.routes);
    const toggle = (set) => set.delete(route) || set.add(route);
    const steps = {
      write: Array(9).fill(() => this.#write(name, chance.pick(KEYS))),
      purge: [() => this.#purge(name)],
      enable: [() => site.setVersioning('Enabled')],
      suspend: [() => site.setVersioning('Suspended')],
      'rules for new objects': [() => world.replicate({}, [name])],
      'rules for all objects': Array(2).fill(() => world.replicate(EXISTING, [name])),
      'no rules': [() => site.setRules([])],
      [`link ${route}`]: [() => (world.links.get(route).isUp = chance.chance(0.6))],
      [`refusal ${route}`]: [() => toggle(world.refusing)],
      failover: [() => world.failOver(name)],
      verify: [() => site.scan({ verify: true })],
    };
    const [label, step] = chance.pick(
      Object.entries(steps).flatMap(([it, all]) => all.map((one) => [it, one])),
    );
    this.log.push(`${name}: ${label}`);
    await step();
  }

  async #write(name, key) {
    const site = this.#world.sites[name];
    const text = `body ${(this.#bodies += 1)}`;
    const kind = this.#chance.pick(['put', 'put', 'put', 'putInParts', 'delete']);
    this.log.push(`  ${kind} ${key} at ${this.#now()}`);
    await this.#asClient(name, key, async () => {
      if (kind === 'delete') return site.ask('DeleteObject', { Key: key });
      const { ETag } = await site[kind](key, text);
      const { record } = (await site.versions()).find((version) => `"${version.record.etag}"` === ETag);
      return this.#writtenAt.set(record.etag, record.modified);
    });
  }

  async #purge(name) {
    const site = this.#world.sites[name];
    const own = (await site.versions()).filter(
      ({ key, record }) => key === PURGED_KEY && record.replication !== 'REPLICA',
    );
    if (own.length === 0) return;
    const { record } = this.#chance.pick(own);
    await this.#asClient(name, PURGED_KEY, async () => {
      await site.ask('DeleteObject', { Key: PURGED_KEY, VersionId: versionName(record) });
      this.#purged.add(name + this.#timeOf(record));
    });
  }

  /** A client may remove versions and make an older one current. */
  async #asClient(name, key, request) {
    await this.#world.run(request().then(() => this.#seen.delete(name + key)));
    await this.#check();
  }

  #now() {
    return new Date(this.#world.clock.nowMs()).toISOString();
  }

  /** When a client made the version, whatever its record says. */
  #timeOf({ etag, modified }) {
    return this.#writtenAt.get(etag) ?? modified;
  }

  async #versionsAt(name, key) {
    return (await this.#world.sites[name].versions()).filter((version) => version.key === key);
  }

  async #timesAt(name, key) {
    return (await this.#versionsAt(name, key)).map(({ record }) => this.#timeOf(record));
  }

  async #check() {
    for (const key of KEYS) {
      for (const name of Object.keys(this.#world.sites)) {
        const times = await this.#timesAt(name, key);
        const problem = this.#problemWith(name, times, this.#seen.get(name + key) ?? []);
        if (problem !== undefined) this.#violations.push(`${name} ${key}: ${problem}: ${times.join()}`);
        this.#seen.set(name + key, times);
      }
      const [served] = this.#world.other.versionsOf(key);
      const copied = (await this.#versionsAt('A', key)).find(
        ({ record }) => copyAtOther(record) === 'COMPLETED',
      );
      if (key !== PURGED_KEY && copied !== undefined && !(served?.sourceTime >= copied.record.modified))
        this.#violations.push(`x ${key}: rolled back to ${served?.sourceTime}`);
    }
  }

  #problemWith(name, times, before) {
    if (times[0] < before[0]) return 'rolled back';
    if (before.some((time) => !times.includes(time))) return 'a version is lost';
    if (times.some((time, index) => time >= times[index - 1])) return 'out of order, or listed twice';
    return times.some((time) => this.#purged.has(name + time)) ? 'a deleted version is back' : undefined;
  }

  /** Ends all failures. Only what a destination refused or lost may need `verify`. */
  async #converge({ verify = false } = {}) {
    const world = this.#world;
    for (const link of world.links.values()) link.isUp = true;
    world.refusing.clear();
    await world.replicate();
    const expected = await this.#expectedVersions();
    await world.settle();
    const versions = (await Promise.all(Object.values(world.sites).map((site) => site.versions()))).flat();
    const copies = versions.flatMap(({ record }) => [
      record.replication,
      ...Object.values(record.copies ?? {}).map(({ state }) => state),
    ]);
    if (verify || copies.includes('FAILED')) await world.settle({ verify: true });
    expect(this.#violations).toEqual([]);
    for (const { name, key, times } of expected) {
      const found = await this.#timesAt(name, key);
      expect({ name, key, current: found[0], found }).toEqual({
        name,
        key,
        current: times[0],
        found: expect.arrayContaining(times),
      });
      if (name === 'A' && world.routes.includes('Ax'))
        expect({ key, other: world.other.versionsOf(key)[0]?.sourceTime }).toEqual({ key, other: times[0] });
    }
  }

  /** For each site and key, newest first. */
  async #expectedVersions() {
    const expected = [];
    const bucketIds = Object.values(this.#world.sites).map(({ bucket }) => bucket.id);
    for (const name of Object.keys(this.#world.sites))
      for (const key of KEYS.filter((it) => it !== PURGED_KEY)) {
        const versions = await Promise.all(
          this.#sourcesOf(name).map((source) => this.#versionsAt(source, key)),
        );
        // A replica counts only if its origin is lost: there a later null version may have replaced it.
        const wanted = versions.flat().filter(({ record }) => !bucketIds.includes(record.sources?.[0]));
        expected.push({
          name,
          key,
          times: wanted
            .map(({ record }) => this.#timeOf(record))
            .sort()
            .reverse(),
        });
      }
    return expected;
  }

  /** The site itself, and those whose versions reach it. */
  #sourcesOf(name) {
    const sources = new Set([name]);
    for (const reached of sources)
      for (const [from, to] of this.#world.routes) if (to === reached) sources.add(from);
    return [...sources];
  }
}

function copyAtOther({ copies = {} }) {
  return Object.entries(copies).find(([arn]) => arn.includes(':x:'))?.[1].state;
}
