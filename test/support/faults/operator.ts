// The procedures of docs/guide/disks.md, docs/guide/deploy.md and docs/reference/troubleshooting.md,
// carried out on a test cluster.
//
// The operator decides that the cluster is healthy by `predastore status --caught-up` alone. A node may end
// only after the test has damaged it; the operator then applies the documented remedies, the mildest first.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterAccess } from '../../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../../src/tools/cli/commands/node-calls.ts';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import type { DurabilityChecker } from '../durability/checker.ts';
import { pause } from './call-log.ts';
import { STREAM_MESSAGES, type FaultCluster } from './fault-cluster.ts';

const run = promisify(execFile);

/** The shortest grace that the configuration accepts. */
export const GRACE_S = 10;
/** Makes truncation, reclaim, orphan collection and compaction run within a step. */
export const SHORTEST_GRACES = `[nats]
stream_messages = ${STREAM_MESSAGES}
[reclaim]
grace_seconds = ${GRACE_S}
[orphans]
grace_seconds = ${GRACE_S}
interval_seconds = 5
[compaction]
interval_seconds = 30
`;

/** How long the operator waits for anything. It is generous because the machine may be busy. */
export const WAIT_LIMIT_MS = 600_000;
/** A damaged node that is not ready for so long is treated like one that refused to start. */
const NOT_READY_LIMIT_MS = 180_000;

/** What the exit code 0 of `status --caught-up` claims. */
const CAUGHT_UP = { state: 'unknown', caught_up: true, summary: 'status --caught-up', reasons: [] } as const;

export type Remedy = 'rebuild-index' | 'move-segments' | 'move-view' | 'replace-node';

export interface OperatorOptions {
  /** The pause between two runs of a command that the operator waits on. */
  readonly pollMs: number;
  readonly tell: (line: string) => void;
  /** Compares every success of `status --caught-up` with the disks. */
  readonly checker?: DurabilityChecker;
}

export class Operator {
  readonly cluster: FaultCluster;
  readonly tell: (line: string) => void;
  readonly checker: DurabilityChecker | undefined;
  readonly #pollMs: number;
  /** The remedies that are left for each damaged node. They outlast a step, because damage may show late. */
  readonly #remedies = new Map<number, Remedy[]>();
  readonly #notReadySince = new Map<number, number>();

  constructor(cluster: FaultCluster, { pollMs, tell, checker }: OperatorOptions) {
    this.checker = checker;
    this.cluster = cluster;
    this.tell = tell;
    this.#pollMs = pollMs;
  }

  /** Allows a node to refuse its start or to end, and names what to try then. */
  expectDamage(node: number, remedies: readonly Remedy[]): void {
    this.#remedies.set(node, [...remedies]);
  }

  untilCaughtUp(): Promise<void> {
    const look = async (): Promise<string | undefined> => {
      this.checker?.checkProtection();
      const askedAtMs = performance.now();
      const { isOk, text } = await this.cluster.predastore('status', '--caught-up');
      if (!isOk) return text;
      this.checker?.checkVerdict(CAUGHT_UP, askedAtMs);
      return undefined;
    };
    return this.#until('predastore status --caught-up', look);
  }

  /**
   * A node with a wrong clock is not ready, so the cluster never counts as caught up. This waits until
   * `status` says so, and also that the cluster tolerates a failure, for which that node needs its shards.
   */
  untilProtectedWithWrongClock(node: number): Promise<void> {
    const expected = [`Node ${node} is not ready: its clock is`, 'tolerates 1 node failure'];
    const look = async (): Promise<string | undefined> => {
      this.checker?.checkProtection();
      const { isOk, text } = await this.cluster.predastore('status', '--caught-up');
      return !isOk && expected.every((part) => text.includes(part)) ? undefined : text;
    };
    return this.#until(`the report of the clock of node ${node}`, look);
  }

  /** Has a node read all its shards. Until then no command can know of a corrupt shard. */
  async scrub(node: number): Promise<void> {
    const calls = await NodeCalls.connect(new ClusterAccess(this.cluster.cluster), WAIT_LIMIT_MS);
    let before: ReplyOf<'AdminMaintenance'>['scrub'] | undefined;
    const look = async (): Promise<string | undefined> => {
      const answer = await calls.ask<ReplyOf<'AdminMaintenance'>>(nodeId(node), 'AdminMaintenance', {});
      if (answer.kind === 'silent') return answer.reason;
      const { scrub } = answer.result;
      const isFirst = before === undefined;
      before ??= scrub;
      const isNewPass = scrub.started !== before.started && scrub.completed !== before.completed;
      if (isNewPass && !scrub.running) return undefined;
      if (isFirst || !scrub.running) await calls.ask(nodeId(node), 'AdminMaintenance', { start: 'scrub' });
      return JSON.stringify(scrub);
    };
    await this.#until(`the scrub of node ${node}`, look).finally(() => calls.close());
  }

  /** Archives the data directory of a stopped node, in the place of its previous backup. */
  async backUp(node: number): Promise<void> {
    const archive = this.#archiveOf(node);
    await mkdir(dirname(archive), { recursive: true });
    await run('tar', ['-C', this.cluster.dataOf(node).path, '--sparse', '-cf', archive, '.']);
  }

  /**
   * Unpacks the backup of a stopped node into an empty directory. Resolves with whether that changed the
   * node's key.
   */
  async restore(node: number): Promise<boolean> {
    const { path, nodeKeyFile } = this.cluster.dataOf(node);
    const key = await readFile(nodeKeyFile);
    await this.moveAside(node, path);
    await mkdir(path, { mode: 0o700 });
    await run('tar', ['-C', path, '-xf', this.#archiveOf(node)]);
    return !key.equals(await readFile(nodeKeyFile));
  }

  /** Copies the data directory of a node and resolves with the path of the copy. */
  async clone(node: number): Promise<string> {
    const copy = join(this.cluster.cluster.directory, `clone-of-node-${node}`);
    await run('cp', ['-a', this.cluster.dataOf(node).path, copy]);
    return copy;
  }

  /** Lets a stopped node come back with another `node.key`. */
  accept(node: number): Promise<void> {
    const look = async (): Promise<string | undefined> => {
      const { isOk, text } = await this.cluster.predastore('node', 'accept', String(node));
      return isOk ? undefined : text;
    };
    return this.#until(`predastore node accept ${node}`, look, []);
  }

  /** Ends the hold of deletions with which the nodes start if all their directories are copies. */
  acceptCopies(): Promise<void> {
    const look = async (): Promise<string | undefined> => {
      const { isOk, text } = await this.cluster.predastore('recovery', 'accept', '--yes');
      return isOk ? undefined : text;
    };
    return this.#until('predastore recovery accept', look);
  }

  /** Gives a stopped node an empty data directory. */
  async replaceNode(node: number): Promise<void> {
    await this.moveAside(node, this.cluster.dataOf(node).path);
    await this.accept(node);
  }

  /** Only what was moved last is kept for each node, for the analysis of a failure. */
  async moveAside(node: number, path: string): Promise<void> {
    const aside = join(this.cluster.cluster.directory, `moved-from-node-${node}`);
    await rm(aside, { recursive: true, force: true });
    if (existsSync(path)) await rename(path, aside);
    this.checker?.noteDamage({ node, kind: 'lost', isNodeDown: true });
  }

  #archiveOf(node: number): string {
    return join(this.cluster.cluster.directory, 'backups', `node-${node}.tar`);
  }

  /**
   * `look` resolves with what is still in the way, or with undefined. Meanwhile the nodes of `tended` are
   * kept running.
   */
  async #until(
    what: string,
    look: () => Promise<string | undefined>,
    tended = this.cluster.nodes,
  ): Promise<void> {
    const endsAt = performance.now() + WAIT_LIMIT_MS;
    for (const node of tended) this.#notReadySince.delete(node);
    for (;;) {
      const obstacle = await look();
      if (obstacle === undefined) return;
      if (performance.now() > endsAt)
        throw new Error(`${what} did not succeed within ${WAIT_LIMIT_MS / 1000} s:\n${obstacle}`);
      for (const node of tended) await this.#tend(node);
      await pause(this.#pollMs);
    }
  }

  async #tend(node: number): Promise<void> {
    const { cluster } = this;
    const remedies = this.#remedies.get(node) ?? [];
    const isRunning = await cluster.isRunning(node);
    if (isRunning && (remedies.length === 0 || !(await this.#isStuck(node)))) return;
    const lastLine = (await cluster.log(node)).trimEnd().split('\n').at(-1)?.slice(0, 600);
    const symptom = `node ${node} ${isRunning ? 'does not get ready' : 'ended'} (${lastLine})`;
    const remedy = remedies.shift();
    if (remedy === undefined) throw new Error(`${symptom}, and no documented remedy applies`);
    this.tell(`${symptom}: ${remedy}`);
    await cluster.powerOff(node);
    await cluster.stop(node);
    await this.#apply(remedy, node);
    this.#notReadySince.delete(node);
    await cluster.launch(node);
  }

  async #isStuck(node: number): Promise<boolean> {
    const answer = await this.cluster.cluster.probe(nodeId(node), '/-/readyz');
    const since = answer?.status === 200 ? undefined : this.#notReadySince.get(node);
    this.#notReadySince.set(node, since ?? performance.now());
    return since !== undefined && performance.now() - since > NOT_READY_LIMIT_MS;
  }

  async #apply(remedy: Remedy, node: number): Promise<void> {
    const { segments, view } = this.cluster.dataOf(node);
    switch (remedy) {
      case 'rebuild-index': {
        // If this fails, the next start is refused too and the next remedy follows.
        const { isOk, text } = await this.cluster.s3d(node, 'rebuild-index');
        if (!isOk) this.tell(`s3d rebuild-index failed: ${text}`);
        return;
      }
      case 'move-segments':
        return this.moveAside(node, segments);
      case 'move-view':
        return this.moveAside(node, view);
      case 'replace-node':
        return this.replaceNode(node);
    }
  }
}
