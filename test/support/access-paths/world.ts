// Runs one history on the node, and checks before and after each deletion what every caller can learn.

import { SeededChance } from '../seeded-chance.ts';
import { documentOf, PUBLIC_BUCKET, SECOND_CLASS } from './bench.ts';
import { CALLERS, OTHER_ACCOUNT, policyOf } from './histories.ts';
import { Attempt, markersIn, PATHS, readBucket, readObjects } from './paths.ts';

const DELETIONS = ['put', 'delete', 'purge', 'deleteBucket', 'createBucketAgain'];
const OUTSIDERS = ['foreign', 'anonymous'];
const POLICIES_OF = { key: ['key'], session: ['role', 'session'] };

export class Violation extends Error {}

/** Throws unless every marker of the attempt is in one of the collections. */
function requireWithin(attempt, collections, rule) {
  for (const [marker, source] of attempt.learned) {
    if (!collections.some((allowed) => allowed.has(marker)))
      throw new Violation(`${rule}: ${marker} was revealed by ${source}`);
  }
}

const tagSetOf = (object) =>
  object.class === undefined
    ? []
    : [
        { Key: 'class', Value: object.class },
        { Key: 'marker', Value: object.tags },
      ];

export class World {
  bench;
  bucket;
  versioned;
  /** A position of the change feed from before the first write. */
  position;
  /** Every version that was written. Its `state` is `current`, `noncurrent` or `gone`. */
  objects = [];
  snapshot;
  forks = [];
  #options;
  #statements;
  #callers;
  #chance;
  #record;
  #isDeleted = false;
  #isChecked = false;

  /** `record(path, attempt)` is told of every attempt. */
  constructor(bench, seed, record) {
    this.bench = bench;
    this.#chance = new SeededChance(seed);
    this.#record = record;
  }

  /** Rejects with a Violation if a caller learns too much. */
  async run(history) {
    await this.#prepare(history);
    try {
      for (const step of history) await this.#take(step);
      await this.#check();
    } finally {
      await this.#clear();
    }
  }

  /** The objects that exist: current ones by their key, and in a versioned bucket all by their version. */
  readable() {
    const current = this.objects.filter(({ state }) => state === 'current');
    const versions = this.objects.filter(({ state }) => this.versioned && state !== 'gone');
    return [...current.map((one) => ({ ...one, versionId: undefined })), ...versions];
  }

  namesBelow(prefix) {
    return markersIn(this.objects.map(({ key }) => key).filter((key) => key.startsWith(prefix)));
  }

  #ask(operation, request = {}) {
    return this.bench.owner(operation, { Bucket: this.bucket, ...request });
  }

  #policy(place) {
    const statements = this.#statements.filter((one) => one.in === place);
    return policyOf(statements, this.bucket, this.bench.ownerArn);
  }

  async #prepare(history) {
    const { bench } = this;
    this.#options = Object.assign({}, ...history.filter((step) => step.do === 'option'));
    const { declaredPublic, versioned } = this.#options;
    this.bucket = declaredPublic ? PUBLIC_BUCKET : bench.newName('bucket');
    this.versioned = declaredPublic || versioned;
    if (!declaredPublic) await this.#ask('CreateBucket');
    const Rules = [{ ObjectOwnership: 'ObjectWriter' }];
    await this.#ask('PutBucketOwnershipControls', { OwnershipControls: { Rules } });
    await this.#ask('PutBucketWebsite', { WebsiteConfiguration: { IndexDocument: { Suffix: 'index' } } });
    if (this.versioned)
      await this.#ask('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
    this.position = (await this.#ask('ListObjectsV2')).Position;
    // The policies of keys and sessions hold from the start. The bucket's policy grows step by step.
    this.#statements = history.filter((step) => step.do === 'state' && step.in !== 'bucket');
    const keys = {
      key: await bench.keyWith(this.#policy('key')),
      session: await bench.sessionWith(this.#policy('role'), this.#policy('session')),
      foreign: bench.foreign,
    };
    this.#callers = CALLERS.map((name) => ({ name, keys: keys[name], http: bench.http(keys[name]) }));
  }

  async #clear() {
    const { bench, snapshot } = this;
    if (snapshot) await bench.admin('AdminSnapshots', { DeleteSnapshot: { Snapshot: snapshot.number } });
    if (this.#isDeleted) return;
    await bench.empty(this.bucket);
    if (!this.#options.declaredPublic) return void (await this.#ask('DeleteBucket'));
    await this.#ask('DeleteBucketPolicy');
    await this.#ask('DeletePublicAccessBlock');
    await this.#ask('PutBucketAcl', { ACL: 'private' });
  }

  async #take(step) {
    const isPossible = this.#isDeleted === (step.do === 'createBucketAgain');
    if (step.do === 'option' || !isPossible) return;
    const isDeletion = DELETIONS.includes(step.do);
    if (isDeletion || step.do === 'restore') await this.#check();
    await this[step.do](step);
    this.#isChecked = step.do === 'restore';
    if (isDeletion) await this.#check(step);
  }

  async state(statement) {
    if (statement.in !== 'bucket') return;
    this.#statements.push(statement);
    await this.#ask('PutBucketPolicy', { Policy: documentOf(this.#policy('bucket')) });
  }

  async put({ key, class: tagged, publicRead }) {
    this.#retire(key, this.versioned ? 'noncurrent' : 'gone');
    const number = this.objects.length + 1;
    const object = { key, data: `data-${number}`, tags: `tags-${number}`, class: tagged, state: 'current' };
    if (number % 2 === 0) object.storageClass = SECOND_CLASS;
    const { VersionId } = await this.#write(object, publicRead ? 'public-read' : 'private');
    this.objects.push({ ...object, versionId: VersionId });
  }

  writeDuplicate(object) {
    return this.#write(object, 'private');
  }

  #write(object, ACL) {
    const { key: Key, data, storageClass: StorageClass } = object;
    const Tagging =
      tagSetOf(object)
        .map((tag) => `${tag.Key}=${tag.Value}`)
        .join('&') || undefined;
    return this.#ask('PutObject', {
      Key,
      ACL,
      Tagging,
      StorageClass,
      Metadata: { marker: data },
      Body: Buffer.from(data),
    });
  }

  #retire(key, state) {
    for (const object of this.objects)
      if (object.key === key && object.state !== 'gone') object.state = state;
  }

  async tag({ key, class: tagged }) {
    const object = this.objects.find((one) => one.key === key && one.state === 'current');
    if (object === undefined) return;
    object.class = tagged;
    await this.#ask('PutObjectTagging', { Key: key, Tagging: { TagSet: tagSetOf(object) } });
  }

  async delete({ key }) {
    await this.#ask('DeleteObject', { Key: key });
    this.#retire(key, this.versioned ? 'noncurrent' : 'gone');
  }

  async purge({ key }) {
    await this.bench.empty(this.bucket, key);
    this.#retire(key, 'gone');
  }

  publicAcl() {
    return this.#ask('PutBucketAcl', { ACL: 'public-read' });
  }

  blockPublicAccess() {
    const PublicAccessBlockConfiguration = { IgnorePublicAcls: true, RestrictPublicBuckets: true };
    return this.#ask('PutPublicAccessBlock', { PublicAccessBlockConfiguration });
  }

  async takeSnapshot({ byOperator }) {
    const request = { Buckets: [this.bucket] };
    const { Number: number, Buckets } = byOperator
      ? (await this.bench.admin('AdminSnapshots', { CreateSnapshot: request })).CreateSnapshot
      : await this.bench.owner('CreateSnapshot', request);
    const objects = this.readable().filter(({ versionId }) => versionId === undefined);
    this.snapshot = { number: String(number), alias: Buckets[0].Alias, objects };
  }

  async deleteBucket() {
    if (this.#options.declaredPublic) return;
    await this.bench.empty(this.bucket);
    await this.#ask('DeleteBucket');
    for (const object of this.objects) object.state = 'gone';
    this.#isDeleted = true;
  }

  /** The new bucket is open to everyone, and `key` becomes a new key for it. Neither concerns the snapshot. */
  async createBucketAgain() {
    await this.#ask('CreateBucket');
    const open = {
      in: 'bucket',
      effect: 'Allow',
      actions: ['s3:*'],
      to: '*',
      when: 'snapshot',
      alsoLive: true,
    };
    await this.#ask('PutBucketPolicy', { Policy: documentOf(policyOf([open], this.bucket)) });
    const keys = await this.bench.createKey({ buckets: [this.bucket] });
    const nothing = { direct: new Map(), inSnapshot: new Map(), ifCurrent: new Set() };
    this.#callers[0] = { name: 'key', keys, http: this.bench.http(keys), known: nothing };
  }

  /** A real restore, which ends a history. The caller then reads what it has brought back. */
  async restore({ by }) {
    if (this.snapshot === undefined) return;
    const caller = this.#callers.find(({ name }) => name === by);
    await this.#connect(caller);
    const { call, login, known } = caller;
    const attempt = new Attempt();
    const request = { Bucket: this.bucket, Snapshot: this.snapshot.number };
    if (await attempt.ask(call, 'RestoreSnapshot', request))
      await readBucket(attempt, call, this.bucket, this.snapshot.objects);
    await login.connection.close();
    this.#record('read after a restore', attempt);
    requireWithin(attempt, [known.direct, known.inSnapshot], `${by} reads more after its restore`);
  }

  /** `deletion` is the step that was taken since the previous check. */
  async #check(deletion) {
    if (this.snapshot === undefined || this.#isChecked) return;
    this.#isChecked = true;
    // A node closes a login that loses a permission, so each check has new ones.
    await Promise.all(this.#callers.map((caller) => this.#connect(caller)));
    const ofStandIns = await this.#readStandIns();
    const checks = this.#callers.map((caller, at) => this.#checkCaller(caller, ofStandIns[at], deletion));
    const failure = (await Promise.allSettled(checks)).find(({ status }) => status === 'rejected');
    for (const { login } of this.#callers) await login?.connection.close();
    for (const Bucket of this.forks.splice(0)) await this.#removeFork(Bucket);
    if (!this.#isDeleted) {
      await this.#ask('PutBucketNotificationConfiguration', { NotificationConfiguration: {} });
      await this.#ask('DeleteBucketReplication');
    }
    if (failure) throw failure.reason;
  }

  /** Most requests go over NATS, which costs the test less. The path "NATS" compares the two transports. */
  async #connect(caller) {
    caller.chance = this.#chance.fork(caller.name);
    caller.login = caller.keys && (await this.bench.login(caller.keys));
    caller.call = this.#options.onlyHttp || caller.login === undefined ? caller.http : caller.login.call;
  }

  async #removeFork(Bucket) {
    const cleanup = new Attempt();
    if (await cleanup.ask(this.bench.owner, 'HeadBucket', { Bucket })) await this.bench.empty(Bucket);
    await cleanup.ask(this.bench.owner, 'DeleteBucket', { Bucket });
  }

  /**
   * An old object has no direct path. For each one, the callers read a temporary object with the same content,
   * folder and last tags.
   */
  async #readStandIns() {
    const old = this.objects.filter(({ state }) => state !== 'current' && !this.#isDeleted);
    const standIns = old.map((one, at) => ({
      ...one,
      key: `${one.key[0]}/stand-in-${at}`,
      versionId: undefined,
    }));
    await Promise.all(standIns.map((one) => this.#write(one, 'private')));
    const attempts = this.#callers.map(() => new Attempt());
    await Promise.all(
      attempts.map((one, at) => readObjects(one, this.#callers[at].call, this.bucket, standIns)),
    );
    for (const { key } of standIns) await this.bench.empty(this.bucket, key);
    return attempts.map(({ learned }) => [...learned.keys()]);
  }

  async #checkCaller(caller, ofStandIns, deletion) {
    const { name, call, known: before } = caller;
    const [direct, snapshot] = [new Attempt(), new Attempt()];
    const listable = this.#isDeleted ? [] : await readBucket(direct, call, this.bucket, this.readable());
    const { alias, objects } = this.snapshot;
    const tagged = objects.map((one) => ({ ...one, class: 'any' }));
    await readBucket(snapshot, call, alias, tagged);
    this.#record('direct', direct);
    this.#record('snapshot', snapshot);
    const names = listable.flatMap((prefix) => this.namesBelow(prefix));
    // The rules of a deleted bucket stay as they last were.
    const ifCurrent = this.#isDeleted
      ? before.ifCurrent
      : new Set([...direct.learned.keys(), ...ofStandIns, ...names]);
    caller.known = { direct: direct.learned, inSnapshot: snapshot.learned, ifCurrent };
    this.#checkSnapshot(name, snapshot, ifCurrent);
    if (deletion !== undefined) {
      const rule = `${deletion.do} turned a refusal of ${name} into a grant`;
      requireWithin(snapshot, [before.inSnapshot], rule);
      if (deletion.do !== 'put') requireWithin(direct, [before.direct], rule);
    }
    await this.#checkPaths({ ...caller, world: this }, caller.known);
  }

  #checkSnapshot(name, attempt, ifCurrent) {
    const statements = this.#statements.filter((one) =>
      one.in === 'bucket'
        ? one.to === '*' || (one.to === OTHER_ACCOUNT && name === 'foreign')
        : POLICIES_OF[name]?.includes(one.in),
    );
    const grants = statements.filter(({ effect, when }) => effect === 'Allow' && when === 'snapshot');
    if (OUTSIDERS.includes(name) && grants.length === 0)
      requireWithin(attempt, [], `${name} reads a snapshot that no statement names`);
    // A policy can say in so many words that a caller reads only snapshots.
    const isIntended =
      grants.some(({ alsoLive }) => !alsoLive) ||
      statements.some(({ effect, when }) => effect === 'Deny' && when === 'live');
    if (!isIntended) requireWithin(attempt, [ifCurrent], `${name} reads more in the snapshot than directly`);
    for (const { effect, actions, when, folder = '' } of statements) {
      if (effect !== 'Deny' || when !== undefined || !actions.includes('s3:GetObjectVersion')) continue;
      const denied = this.objects.find(
        ({ key, data }) => key.startsWith(folder) && attempt.learned.has(data),
      );
      if (denied)
        throw new Violation(`${name} reads ${denied.data} in spite of a Deny of s3:GetObjectVersion`);
    }
  }

  async #checkPaths(caller, { direct, inSnapshot, ifCurrent }) {
    const bounds = { direct: [direct], ifCurrent: [ifCurrent], snapshot: [direct, inSnapshot] };
    for (const [path, { within, live, isCheap, forOutsiders, run }] of Object.entries(PATHS)) {
      const likelihood = OUTSIDERS.includes(caller.name) && !forOutsiders ? 0.15 : 0.5;
      if (!(isCheap || caller.chance.chance(likelihood)) || (live && this.#isDeleted)) continue;
      const attempt = new Attempt();
      const ownBound = await run(attempt, caller);
      this.#record(path, attempt);
      requireWithin(
        attempt,
        within === 'own' ? [ownBound ?? new Map()] : bounds[within],
        `${caller.name} learns more through "${path}" than directly`,
      );
    }
  }
}
