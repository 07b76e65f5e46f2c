// Applies a lifecycle rule with a random filter, which is due at once, to a bucket with many versions. As soon
// as the rule begins to act, a client takes some objects out of its reach.
//
// Invariants:
//   1. The rule deletes or hides all that it selects, and nothing else. It deletes no locked version.
//   2. A delete marker stays as long as a version is below it.
//   3. An object that was replaced or has lost its tag before its expiry stays.

import { systemClock } from '../../../../src/base/platform/clock.ts';
import type { OperationName, ReplyOf } from '../../../../src/contracts/operations.ts';
import { LONG_AGO } from './buckets.ts';
import { md5Of } from './contents.ts';
import { Retries } from './retries.ts';
import { ACCOUNTS, type World } from './world.ts';

const KEYS = ['a', 'in/a', 'in/b', 'in/c', 'in/d', 'in/e', 'in/f', 'z'];
const TAGS = [
  { Key: 'a', Value: '1' },
  { Key: 'b', Value: '2' },
];
const TAGGING = 'a=1&b=2';
/** The rule selects the sizes between these. */
const [ABOVE, BELOW] = [100, 200];
const POLLS = 40;
const POLL_MS = 50;
const TIMEOUT_MS = 120_000;

interface Version {
  readonly id: string;
  readonly isMarker: boolean;
  readonly isSelected: boolean;
  readonly isHeld: boolean;
}

export class LifecycleCase {
  readonly #world: World;
  readonly #bucket: string;
  readonly #isVersioned: boolean;
  /** Whether the filter has tags and sizes besides its prefix. It then selects no delete marker. */
  readonly #isNarrow: boolean;
  /** The noncurrent versions that the rule retains. Infinity: it expires current objects instead. */
  readonly #retained: number;
  /** Newest first. A key leaves it when a request for that key fails. */
  readonly #versions = new Map(KEYS.map((key): [string, Version[]] => [key, []]));

  constructor(world: World) {
    const { chance } = (this.#world = world);
    this.#isVersioned = chance.chance(0.65);
    this.#bucket = world.newName(this.#isVersioned ? 'locked' : 'plain');
    this.#isNarrow = !this.#isVersioned || chance.chance(0.5);
    this.#retained = this.#isVersioned ? chance.pick([1, 2, Infinity]) : Infinity;
  }

  async run(): Promise<void> {
    if (!(await this.#ask('CreateBucket', { ObjectLockEnabledForBucket: this.#isVersioned }))) return;
    await Promise.all(KEYS.map((key) => this.#fill(key)));
    const request = { LifecycleConfiguration: { Rules: [this.#rule()] } };
    if (!(await this.#ask('PutBucketLifecycleConfiguration', request))) return;
    if (this.#isNarrow && this.#retained === Infinity) await this.#rescue();
    let differences: string[] = [];
    await new Retries(this.#world, TIMEOUT_MS).until(`applying the rule of ${this.#bucket}`, async () => {
      await systemClock.sleep(POLLS * POLL_MS);
      const listing = await this.#ask('ListObjectVersions', {});
      if (listing !== undefined) differences = this.#differences(listing);
      if (listing && (differences.length === 0 || differences.some((one) => one.includes('lacks'))))
        return true;
      // A scan passes over a record that changes meanwhile. Without a new rule, the next one is a day later.
      await this.#ask('PutBucketLifecycleConfiguration', request);
      return false;
    });
    for (const difference of differences)
      this.#world.report({ by: `the rule of ${this.#bucket}` }, difference);
  }

  #rule(): object {
    const Prefix = 'in/';
    const And = { Prefix, Tags: TAGS, ObjectSizeGreaterThan: ABOVE, ObjectSizeLessThan: BELOW };
    const noncurrent = {
      NoncurrentVersionExpiration: { NewerNoncurrentVersions: this.#retained },
      ...(!this.#isNarrow && { Expiration: { ExpiredObjectDeleteMarker: true } }),
    };
    const actions = this.#retained === Infinity ? { Expiration: { Date: LONG_AGO } } : noncurrent;
    return { ID: 'rule', Status: 'Enabled', Filter: this.#isNarrow ? { And } : { Prefix }, ...actions };
  }

  async #fill(Key: string): Promise<void> {
    const { chance } = this.#world;
    const most = this.#retained === Infinity ? 2 : this.#retained + 3;
    for (let left = this.#isVersioned ? chance.pick([1, most - 1, most]) : 1; left > 0; left -= 1) {
      if (this.#isVersioned && chance.chance(0.25)) {
        const marker = {
          isMarker: true,
          isSelected: Key.startsWith('in/') && !this.#isNarrow,
          isHeld: false,
        };
        this.#add(Key, await this.#ask('DeleteObject', { Key }), marker);
      } else await this.#put(Key, chance.chance(0.6));
    }
  }

  async #put(Key: string, fitsFilter: boolean): Promise<void> {
    const { chance } = this.#world;
    const fitting = { size: chance.pick([ABOVE + 1, BELOW - 1]), Tagging: TAGGING };
    const flaw = chance.pick([{ size: ABOVE }, { size: BELOW }, { Tagging: 'a=1' }, { Tagging: 'a=1&b=3' }]);
    const { size, Tagging } = { ...fitting, ...(!fitsFilter && flaw) };
    const isHeld = this.#isVersioned && chance.chance(0.25);
    const governed = { ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: '2090-01-01T00:00:00Z' };
    const lock = isHeld && chance.pick([{ ObjectLockLegalHoldStatus: 'ON' }, governed]);
    const body = chance.bytes(size);
    const reply = await this.#ask(
      'PutObject',
      { Key, Tagging, ...lock, ContentMD5: md5Of(body, 'base64') },
      body,
    );
    this.#add(Key, reply, {
      isMarker: false,
      isHeld,
      isSelected: Key.startsWith('in/') && (fitsFilter || !this.#isNarrow),
    });
  }

  #add(key: string, reply: { readonly VersionId?: string } | undefined, version: Omit<Version, 'id'>): void {
    if (reply === undefined) this.#versions.delete(key);
    else
      this.#versions
        .get(key)
        ?.splice(0, this.#isVersioned ? 0 : 1, { ...version, id: reply.VersionId ?? 'null' });
  }

  async #rescue(): Promise<void> {
    const count = async () => (await this.#ask('ListObjectsV2', {}))?.KeyCount;
    const before = await count();
    for (let polls = 0; polls < POLLS && (await count()) === before; polls += 1)
      await systemClock.sleep(POLL_MS);
    const due = [...this.#versions].filter(([, [current]]) => current.isSelected);
    const rescue = async ([Key, versions]: [string, Version[]]): Promise<void> => {
      if (this.#world.chance.chance(0.5)) return this.#put(Key, false);
      if (await this.#ask('DeleteObjectTagging', { Key }))
        versions[0] = { ...versions[0], isSelected: false };
      else this.#versions.delete(Key);
    };
    await Promise.all(due.slice(1).map(rescue));
  }

  #differences({ Versions = [], DeleteMarkers = [] }: ReplyOf<'ListObjectVersions'>): string[] {
    return [...this.#versions].flatMap(([key, versions]) => {
      const listed = [...Versions, ...DeleteMarkers].filter(({ Key }) => Key === key);
      const differences = versions.flatMap(({ id }, at) => {
        const isListed = listed.some(({ VersionId }) => VersionId === id);
        return isListed === this.#expires(versions, at)
          ? `${key} ${isListed ? 'keeps' : 'lacks'} the version ${id}`
          : [];
      });
      const isVisible = Versions.some(({ Key, IsLatest }) => Key === key && IsLatest);
      const mustHide = versions[0].isMarker || (versions[0].isSelected && this.#retained === Infinity);
      return isVisible === mustHide
        ? [...differences, `${key} ${isVisible ? 'keeps' : 'lacks'} a current object`]
        : differences;
    });
  }

  #expires(versions: readonly Version[], at: number): boolean {
    const { isSelected, isMarker, isHeld } = versions[at];
    const isDue = !this.#isVersioned || at > this.#retained || (isMarker && versions.length === 1);
    return isSelected && isDue && !isHeld;
  }

  async #ask<Name extends OperationName>(
    name: Name,
    request: object,
    body?: Buffer,
  ): Promise<ReplyOf<Name> | undefined> {
    const asking = { account: ACCOUNTS[0], body, expects: ['NoSuchKey', 'MethodNotAllowed'] };
    return (await this.#world.ask(name, { Bucket: this.#bucket, ...request } as never, asking)).reply;
  }
}
