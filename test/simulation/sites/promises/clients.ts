// The random requests of S3 clients. Each one that succeeds is entered in the model.

import { createHash } from 'node:crypto';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { DAY_MS } from './predastore-site.ts';

const KEYS = ['a', 'b', 'c/d'];
/** The refusals of a lock. */
const EXPECTED_ERRORS = new Set(['AccessDenied']);

const iso = (ms) => new Date(Number(ms)).toISOString();

const REQUESTS = {
  tags: (Value) =>
    Value === 'none'
      ? ['DeleteObjectTagging', {}]
      : ['PutObjectTagging', { Tagging: { TagSet: [{ Key: 'tag', Value }] } }],
  acl: (ACL) => ['PutObjectAcl', { ACL }],
  hold: (Status) => ['PutObjectLegalHold', { LegalHold: { Status } }],
  retention: (value) => {
    const [Mode, untilMs] = value.split(' ');
    const Retention = value === 'none' ? {} : { Mode, RetainUntilDate: iso(untilMs) };
    return ['PutObjectRetention', { Retention, BypassGovernanceRetention: true }];
  },
};

export class Clients {
  /** Whether the buckets have Object Lock. */
  hasLocks = false;
  #world;
  #chance;
  #texts = 0;

  constructor(world, chance) {
    this.#world = world;
    this.#chance = chance;
  }

  /** At most one object for each key, since a second one would replace it. */
  async putBeforeVersioning(site) {
    for (const key of KEYS) if (this.#chance.chance(0.35)) await this.put(site, key);
  }

  put(site, key = this.#chance.pick(KEYS)) {
    const text = this.#newText('v');
    const properties = { tags: 'none', acl: 'private', hold: 'OFF', retention: 'none' };
    for (const name of this.#changeable(site))
      if (this.#chance.chance(name === 'acl' ? 0.35 : 0.15))
        properties[name] = this.#other(name, properties[name]);
    const { tags, acl, hold, retention } = properties;
    const [mode, untilMs] = retention.split(' ');
    const request = {
      Key: key,
      ContentMD5: createHash('md5').update(text).digest('base64'),
      ...(tags !== 'none' && { Tagging: `tag=${tags}` }),
      ...(acl !== 'private' && { ACL: acl }),
      ...(hold === 'ON' && { ObjectLockLegalHoldStatus: hold }),
      ...(untilMs && { ObjectLockMode: mode, ObjectLockRetainUntilDate: iso(untilMs) }),
    };
    return this.#request(site, `put ${key}:${text} ${Object.values(properties).join()}`, async () => {
      const { ETag } = await site.ask('PutObject', request, text);
      this.#world.model.add(ETag, { key, text, origin: site, properties });
    });
  }

  delete(site) {
    const key = this.#chance.pick(KEYS);
    return this.#request(site, `delete ${key}`, async () => {
      const { VersionId } = await site.ask('DeleteObject', { Key: key });
      const { name } = this.#world.model.add(`${key} ${VersionId}`, { key, origin: site });
      this.#world.log(`  that is ${name} ${VersionId}`);
    });
  }

  async deleteVersion(site) {
    const versions = this.#world.model.versionsAt(site);
    if (versions.length === 0) return;
    const version = this.#chance.pick(versions);
    const { key: Key, id: VersionId } = version.copies.get(site).seen;
    await this.#request(site, `delete ${version.name} by id`, () =>
      site.ask('DeleteObject', { Key, VersionId }),
    );
  }

  /** Sets a tag, an ACL or a lock, sometimes to the value that the site already shows. */
  async change(site) {
    const { model } = this.#world;
    const versions = model.versionsAt(site).filter(({ isMarker }) => !isMarker);
    if (versions.length === 0) return;
    // The oldest ones more often, so that both sites change the same version.
    const version = this.#chance.pick(this.#chance.chance(0.5) ? versions.slice(0, 2) : versions);
    const { seen } = version.copies.get(site);
    const name = this.#chance.pick(this.#changeable(site));
    const isRepeated = name !== 'retention' && this.#chance.chance(0.15);
    const value = isRepeated ? seen[name] : this.#other(name, seen[name]);
    const [operation, parameters] = REQUESTS[name](value);
    await this.#request(site, `set ${name} of ${version.name} to ${value}`, async () => {
      await site.ask(operation, { Key: seen.key, VersionId: seen.id, ...parameters });
      model.change(version, site, name, value);
    });
  }

  #changeable(site) {
    const hasAcls = !this.#world.model.withoutAcls.has(site);
    return ['tags', ...(hasAcls ? ['acl'] : []), ...(this.hasLocks ? ['hold', 'retention'] : [])];
  }

  #other(name, value) {
    const chance = this.#chance;
    if (name === 'acl') return value === 'private' ? 'public-read' : 'private';
    if (name === 'hold') return value === 'ON' ? 'OFF' : 'ON';
    if (value !== 'none' && chance.chance(0.3)) return 'none';
    if (name === 'tags') return this.#newText('t');
    const untilMs = this.#world.clock.nowMs() + chance.integer(1, 30) * DAY_MS;
    return `${chance.pick(['GOVERNANCE', 'COMPLIANCE'])} ${untilMs - (untilMs % 1000)}`;
  }

  #newText(prefix) {
    this.#texts += 1;
    return prefix + this.#texts;
  }

  async #request(site, description, work) {
    this.#world.log(`${site.name}: ${description}`);
    await this.#world.act(site, 'client', work).catch((error) => {
      if (!(error instanceof S3Error && EXPECTED_ERRORS.has(error.code))) throw error;
      this.#world.log(`  ${error.code}`);
    });
    // No two requests have the same time.
    await this.#world.pass(2);
  }
}
