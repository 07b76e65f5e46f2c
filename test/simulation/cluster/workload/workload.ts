// The clients of the simulation. They draw operations from the declarations (models.ts), send them over NATS
// with the product's own client, and check the history of the replies.
//
// The code uses only ordinary Node.js APIs, so it also runs against a real cluster. Each seed leaves out some
// operations and varies the weights of the others, because a rare combination needs a run without the rest.

import { systemClock } from '../../../../src/base/platform/clock.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { Audit } from './audit.ts';
import type { Bucket, BucketKind } from './bucket.ts';
import { addBucket } from './buckets.ts';
import { Caller } from './caller.ts';
import { Cleanup } from './cleanup.ts';
import { Connections, type ConnectionOptions } from './connections.ts';
import { DatedItems } from './dated-items.ts';
import { EXAMPLE_ACCOUNT, exampleModel, type Examples } from './examples.ts';
import { Filler } from './filler.ts';
import { sendInvalidRequests } from './invalid-requests.ts';
import { LifecycleCase } from './lifecycle-case.ts';
import { Load } from './load.ts';
import { MIXES, type Mix, type MixName } from './mixes.ts';
import { MODELS, type OperationModel } from './models.ts';
import { Observer } from './observer.ts';
import { RareRequests } from './rare-requests.ts';
import { RecoveryCheck } from './recovery-check.ts';
import { spellKeys } from './spelled-keys.ts';
import { World } from './world.ts';

/** The mean time between two rounds, in each of which every client draws an operation. */
const ROUND_MS = 40;
const ROUND_MS_MAX = 5_000;
/** Each pause is longer than the one before it. After so many calls, the pauses grow faster. */
const BUSY_CALLS = 500;
const BURST_ROUNDS = 10;
const KINDS = ['plain', 'versioned', 'locked'] as const;
const TIMEOUT_MS = 120_000;

export interface WorkloadOptions extends ConnectionOptions {
  readonly seed: number | string;
  /** The storage classes that writes may name besides STANDARD. They need not be defined. */
  readonly classes: readonly string[];
  /** From `loadExamples`. Without them, only the operations that have a model are drawn. */
  readonly examples?: Examples;
  readonly onSelfCopy?: Caller['onSelfCopy'];
}

/** Connects to the servers that run. The clients are paused, and create their buckets in the first round. */
export async function startWorkload(options: WorkloadOptions): Promise<Workload> {
  const connections = new Connections(options);
  await connections.connect();
  return new Workload(options, connections);
}

export class Workload {
  readonly dated: DatedItems;
  readonly filler: Filler;
  readonly load: Load;
  readonly observer: Observer;
  readonly rare: RareRequests;
  readonly recovery: RecoveryCheck;
  readonly #world: World;
  readonly #connections: Connections;
  readonly #models: readonly OperationModel[];
  readonly #clients: number;
  readonly #busy = new Set<Promise<void>>();
  readonly #creating = new Set<BucketKind>();
  readonly #shares: World['shares'];
  #burst: { readonly mix: Mix; readonly bucket: Bucket | undefined; roundsLeft: number } | undefined;
  #nextRound: NodeJS.Timeout | undefined;

  constructor(options: WorkloadOptions, connections: Connections) {
    const { seed, classes, note, examples } = options;
    const chance = new SeededChance(`workload ${seed}`);
    this.#connections = connections;
    const requests = chance.fork('requests');
    const caller = new Caller(connections, chance.fork('calls'), note);
    caller.onSelfCopy = options.onSelfCopy;
    this.#world = new World(requests, caller, classes);
    this.dated = new DatedItems(this.#world);
    this.filler = new Filler(this.#world);
    this.load = new Load(this.#world, note);
    this.observer = new Observer(this.#world, connections);
    this.rare = new RareRequests(this.#world, connections);
    this.recovery = new RecoveryCheck(this.#world);
    const all = [
      ...Object.values(MODELS).flat(),
      ...(examples === undefined ? [] : [exampleModel(examples)]),
    ];
    const share = chance.pick([0.5, 0.75, 1]);
    this.#models = all
      .filter(({ isEssential }) => isEssential === true || chance.chance(share))
      .map((model) => ({ ...model, weight: model.weight * chance.pick([0.5, 1, 1, 3]) }));
    this.#clients = chance.integer(3, 4);
    this.#shares = this.#world.shares;
  }

  /** The calls in all, and those of each operation by outcome. `undecided` histories were too hard to check. */
  get counts(): { calls: number; undecided: number; byOperation: Caller['counts'] } {
    const { caller, undecided } = this.#world;
    return { calls: caller.calls, undecided, byOperation: caller.counts };
  }

  set clockAheadMs(aheadMs: number) {
    this.#world.clockAheadMs = aheadMs;
  }

  /** Begins a round at once, and further ones less and less often. Call it just before a fault. */
  run(): void {
    this.#round(ROUND_MS);
  }

  /** Like `run`, but the clients slow down only when they have begun so many calls, or cannot. It then resolves. */
  async work(calls: number): Promise<void> {
    const { caller, chance } = this.#world;
    const wanted = caller.calls + calls;
    for (let rounds = 0; rounds < calls && caller.calls < wanted; rounds += 1) {
      this.run();
      await systemClock.sleep(2 * ROUND_MS * chance.fraction());
    }
  }

  #round(pauseMs: number): void {
    const world = this.#world;
    const { chance } = world;
    clearTimeout(this.#nextRound);
    if (this.#burst !== undefined && (this.#burst.roundsLeft -= 1) < 0) this.#burst = undefined;
    const { mix, bucket } = this.#burst ?? {};
    world.shares = { ...this.#shares, ...mix?.shares };
    const models = mix?.models ?? this.#models;
    const growth = world.caller.calls < BUSY_CALLS ? 1.25 : 2;
    const nextMs = mix ? ROUND_MS : Math.min(ROUND_MS_MAX, growth * pauseMs);
    this.#nextRound = setTimeout(() => this.#round(nextMs), 2 * pauseMs * chance.fraction());
    world.focus = bucket ?? world.pickAny(world.buckets.filter(({ isInUse }) => isInUse));
    // A client whose call hangs is not replaced, but it must not keep the others from meeting the fault.
    const idle = Math.min(this.#clients, (mix ? 8 : 2) * this.#clients - this.#busy.size);
    for (let client = 0; client < idle; client += 1) {
      const work = this.#act(models, chance.pick([0, 0, 2, 10, 40]) * chance.fraction())
        .catch(
          (error: unknown) =>
            void world.violations.push(`the workload has failed: ${(error as Error).stack}`),
        )
        .finally(() => this.#busy.delete(work));
      this.#busy.add(work);
    }
  }

  spellKeys(addresses: readonly string[]): Promise<void> {
    return spellKeys(this.#world, addresses);
  }

  /** The next rounds follow each other quickly, and use only a few operations. */
  burst(): void {
    this.#beginBurst(
      this.#world.chance.pick(Object.values<Mix>(MIXES).filter(({ prepare }) => !prepare)),
      BURST_ROUNDS,
    );
    this.run();
  }

  /** The clients begin so many calls of one mix, and then no further round. Some calls may still be open. */
  async mix(name: MixName, calls: number): Promise<void> {
    const mix: Mix = MIXES[name];
    clearTimeout(this.#nextRound);
    const bucket = this.#beginBurst(mix, Infinity);
    if (bucket !== undefined) await mix.prepare?.(this.#world, bucket);
    await this.work(calls);
    this.#burst = undefined;
    clearTimeout(this.#nextRound);
  }

  sendInvalid(): Promise<void> {
    return sendInvalidRequests(this.#world);
  }

  /** Fills a new bucket, and checks what random lifecycle rules do to it. */
  expire(): Promise<void> {
    return new LifecycleCase(this.#world).run();
  }

  #beginBurst(mix: Mix, roundsLeft: number): Bucket | undefined {
    const world = this.#world;
    const wanted = mix.kind ?? world.chance.pick(['plain', ...KINDS]);
    const bucket = world.pickBucket(({ kind }) => kind === wanted);
    this.#burst = { mix, bucket, roundsLeft };
    return bucket;
  }

  /** Sends requests through these servers too, such as those of machines that have joined. */
  addServers(natsUrls: readonly string[]): void {
    this.#connections.add(natsUrls);
  }

  /** Whether the cluster commits a change that needs no shard. */
  async tryWrite(): Promise<boolean> {
    const world = this.#world;
    const request = { Bucket: world.newName('probe') };
    return (await world.ask('CreateBucket', request, { account: EXAMPLE_ACCOUNT })).reply !== undefined;
  }

  /** Begins no further round, and resolves when the operations that have begun have ended. */
  async pause(): Promise<void> {
    clearTimeout(this.#nextRound);
    await this.untilBegunHaveEnded();
  }

  /** Resolves when the operations that have begun have ended. Further rounds go on. */
  async untilBegunHaveEnded(): Promise<void> {
    await Promise.all(this.#busy);
  }

  /** Pauses, and reads everything once more. What stays unreadable for `timeoutMs` is a violation. */
  async readAll(timeoutMs = TIMEOUT_MS): Promise<void> {
    await this.pause();
    await new Audit(this.#world, timeoutMs).run();
  }

  /** Pauses, ends the history, and deletes all that no lock protects. Returns the number of things left. */
  async deleteAll(timeoutMs = TIMEOUT_MS): Promise<number> {
    await this.pause();
    this.#world.endHistories(-Infinity, () => false);
    return new Cleanup(this.#world, timeoutMs).run();
  }

  /** Corrupt shards and records are answered with InternalError, which is otherwise a violation. */
  allowInternalErrors(): void {
    this.#world.allowsInternalErrors = true;
  }

  /**
   * These objects were reported as lost, so they may be unreadable or discarded, also in earlier reads. Wrong
   * bytes remain a violation. The entries of AdminListLost fit.
   */
  excuse({ lostObjects }: { readonly lostObjects: readonly { bucket: string; key: string }[] }): void {
    const { buckets, views } = this.#world;
    for (const { bucket: name, key } of lostObjects) {
      this.dated.excuse(name);
      const bucket =
        buckets.find((one) => one.name === name) ?? views.find((one) => one.name === name)?.bucket;
      const group = bucket?.groupOf(key);
      if (group !== undefined) group.isExcused = true;
    }
  }

  /** The violations so far, each with the history of its keys. */
  check(): string[] {
    return this.#world.check();
  }

  async close(): Promise<void> {
    await this.pause();
    await this.#connections.close();
  }

  async #act(models: readonly OperationModel[], delayMs: number): Promise<void> {
    const world = this.#world;
    if (delayMs > 0) await new Promise((resolve) => setTimeout(resolve, delayMs));
    const isMissing = (kind: BucketKind): boolean =>
      !this.#creating.has(kind) && !world.buckets.some((bucket) => bucket.kind === kind && bucket.isInUse);
    const missing = KINDS.find(isMissing);
    if (missing !== undefined) {
      this.#creating.add(missing);
      await addBucket(world, missing);
      this.#creating.delete(missing);
    }
    const { run, fits } = this.#drawModel(models);
    const bucket = world.pickBucket((one) => fits?.(one, world) ?? true);
    if (bucket !== undefined) await run(world, bucket);
  }

  #drawModel(models: readonly OperationModel[]): OperationModel {
    let rest = this.#world.chance.fraction() * models.reduce((sum, { weight }) => sum + weight, 0);
    return models.find(({ weight }) => (rest -= weight) < 0) ?? models[0];
  }
}
