// Rounds of operator steps under load. Each round has buckets of its own and ends with a check of their history.
//
// The objects of the first buckets are written once, before the stream is truncated and the first backup is made. They are checked
// after every round, as are those of the round before. At the end the buckets of all rounds are checked again.

import { messageOf } from '../../../src/base/core/errors.ts';
import { checkerOfProcesses } from '../durability/real-clusters.ts';
import type { SeededChance } from '../seeded-chance.ts';
import { CallLog, pause } from './call-log.ts';
import { ClientGroup, PATIENCE_MS, type CallCounts, type Load } from './client-group.ts';
import type { FaultCluster } from './fault-cluster.ts';
import { backUpCluster, STEPS, type StepName } from './operator-steps.ts';
import { Operator, WAIT_LIMIT_MS, type OperatorOptions } from './operator.ts';
import type { S3Wire } from './s3-wire.ts';

/** Longer than a writer is paused, so that its late answers are heard. */
const SILENCE_MS = 90_000;
/** The plain objects of a round are deleted so many rounds later, which bounds the size of a long run. */
const ROUNDS_KEPT = 4;

export interface OperatorPlan extends OperatorOptions {
  readonly chance: SeededChance;
  /** They are carried out in a seeded order, again and again. */
  readonly steps: readonly StepName[];
  readonly stepsPerRound: number;
  /** No round begins after this time, once every step has been carried out. */
  readonly totalMs: number;
  /** How long clients work on a healthy cluster before each step. */
  readonly calmMs: number;
  readonly load: Load;
}

export interface OperatorReport extends CallCounts {
  readonly rounds: number;
  readonly steps: Readonly<Partial<Record<StepName, number>>>;
  /** Lost, mixed or stale answers, and procedures that did not work. */
  readonly problems: readonly string[];
}

/** The cluster needs the configuration SHORTEST_GRACES. The run ends with the first round that has a problem. */
export function runOperator(cluster: FaultCluster, plan: OperatorPlan): Promise<OperatorReport> {
  return new OperatorRun(cluster, plan).run();
}

class OperatorRun {
  readonly #plan: OperatorPlan;
  readonly #operator: Operator;
  readonly #wires: readonly S3Wire[];
  /** By round; round 0 has no steps. */
  readonly #groups: ClientGroup[] = [];
  readonly #done: Partial<Record<StepName, number>> = {};
  readonly #problems: string[] = [];
  readonly #queue: StepName[] = [];

  constructor(cluster: FaultCluster, plan: OperatorPlan) {
    this.#plan = plan;
    this.#operator = new Operator(cluster, { ...plan, checker: checkerOfProcesses(cluster.cluster) });
    this.#wires = cluster.nodes.map((node) => cluster.wire(node, SILENCE_MS));
  }

  async run(): Promise<OperatorReport> {
    const { steps, totalMs } = this.#plan;
    const endsAt = performance.now() + totalMs;
    const isDue = (): boolean => performance.now() < endsAt || steps.some((step) => !(step in this.#done));
    await this.#judge('round 0', () => this.#prepare());
    while (this.#problems.length === 0 && isDue())
      await this.#judge(`round ${this.#groups.length}`, () => this.#round());
    // With fewer rounds the last one has checked all buckets.
    if (this.#problems.length === 0 && this.#groups.length > 3)
      await this.#judge('all rounds', () => this.#check(this.#groups));
    const counts = ClientGroup.countsOf(this.#groups);
    return { rounds: this.#groups.length - 1, steps: this.#done, ...counts, problems: this.#problems };
  }

  /** Runs a part and prints its verdict. */
  async #judge(name: string, part: () => Promise<void>): Promise<void> {
    try {
      await part();
    } catch (error) {
      this.#problems.push(`${name}: ${messageOf(error)}`);
    }
    const verdict = this.#problems.length === 0 ? 'ok' : 'FAILED';
    this.#plan.tell(`${name}: ${verdict} ${JSON.stringify(ClientGroup.countsOf(this.#groups))}`);
  }

  async #prepare(): Promise<void> {
    await this.#addGroup();
    await this.#operator.cluster.truncateStream(WAIT_LIMIT_MS);
    if (this.#plan.steps.includes('restore-node')) await backUpCluster(this.#operator);
    else await this.#operator.untilCaughtUp();
  }

  async #addGroup(): Promise<ClientGroup> {
    const name = `round-${this.#groups.length}`;
    const { load, chance } = this.#plan;
    const group = new ClientGroup({ name, wires: this.#wires, load, chance: chance.fork(name) });
    this.#groups.push(group);
    await group.setUp();
    return group;
  }

  async #round(): Promise<void> {
    const clients = await this.#addGroup();
    clients.start();
    try {
      for (let n = 0; n < this.#plan.stepsPerRound; n += 1) await this.#step(clients);
    } finally {
      await clients.stop();
    }
    const [first, ...later] = this.#groups;
    await this.#check([first!, ...later.slice(-2)]);
    const expired = later.at(-ROUNDS_KEPT - 1);
    if (expired === undefined || this.#problems.length > 0) return;
    await this.#check([expired]);
    if (this.#problems.length === 0) await expired.deletePlainObjects();
  }

  async #step(clients: ClientGroup): Promise<void> {
    const { steps, calmMs, tell } = this.#plan;
    const operator = this.#operator;
    const chance = this.#plan.chance.fork('step');
    if (this.#queue.length === 0) this.#queue.push(...chance.shuffled(steps));
    const step = this.#queue.shift()!;
    const [node, other] = chance.shuffled(operator.cluster.nodes) as [number, number];
    if (calmMs > 0) {
      await pause(calmMs);
      // Writes may have been degraded meanwhile.
      await operator.untilCaughtUp();
    }
    tell(`${step}, node ${node} (other: ${other})`);
    const calls = new CallLog({ wires: this.#wires, patienceMs: PATIENCE_MS });
    await STEPS[step]({ operator, clients, calls, chance, node, other });
    await operator.untilCaughtUp();
    this.#done[step] = (this.#done[step] ?? 0) + 1;
  }

  async #check(groups: readonly ClientGroup[]): Promise<void> {
    for (const group of groups)
      if (this.#problems.length === 0) this.#problems.push(...(await group.check()));
  }
}
