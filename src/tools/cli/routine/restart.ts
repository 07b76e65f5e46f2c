// `predastore restart` restarts the storage nodes one process at a time.
//
// Invariants:
//   1. No node stops before every chosen node has checked its files.
//   2. A node stops only while the cluster has caught up. With --force it stops while the verdict is as good
//      as it was when the command began.
//   3. The command keeps no state. A node that has begun its restart completes it by itself.

import { counted, nodeList } from '../../../cluster/health/phrases.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { RESTART } from '../declarations/routine.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, misuse, notFound, report } from '../command.ts';
import { ClusterWatcher, type ClusterState, type NodeState } from '../commands/cluster-state.ts';
import { withCalls, type NodeCalls } from '../commands/node-calls.ts';
import { timeoutMsOf, waitUntil } from '../commands/wait-until.ts';
import { printMessage } from '../terminal.ts';
import { nodeIdIn } from '../values/numbers.ts';

/** A smaller cluster has no metadata quorum without its first node, so it can never spare every node. */
const MACHINES_WITHOUT_PAUSE_MIN = 3;
const REPORT_TIMEOUT_MS = 5_000;
const REFUSAL = 'InvalidRequest: ';
const ON_ITS_MACHINE = 'Use "systemctl restart predastore" there.';

type Report = ReplyOf<'AdminRestart'>;

/** The storage nodes of one `s3d`. Only a `[[host]]` entry has several. */
interface NodeProcess {
  readonly id: NodeId;
  readonly nodes: readonly NodeId[];
  readonly startId: string;
}

export function restart(input: Input<typeof RESTART>): Promise<number> {
  const { node: named = [], force = false, timeout = '30m' } = input.flags;
  const chosen = named.map((text) => nodeIdIn('--node', text));
  const timeoutMs = timeoutMsOf(timeout);
  return withCalls(input, async (calls, access) => {
    const watcher = new ClusterWatcher(access);
    try {
      const [before, storing] = await Promise.all([watcher.assess(), calls.storageNodes()]);
      const roll = new RollingRestart({ calls, watcher, before, storing, force, timeoutMs });
      const { restarted, health } = await roll.run(chosen);
      const others = chosen.length > 0 ? [] : before.nodes.map(({ id }) => id);
      const skipped = others.filter((id) => !restarted.includes(id));
      report(input.flags, { restarted, skipped, health }, [
        `Restarted ${nodeList(restarted)}. ${health.summary}`,
        ...skipped.map(
          (id) => `Node ${id} was not restarted: it is down or stores no shards. ${ON_ITS_MACHINE}`,
        ),
      ]);
      return EXIT.ok;
    } finally {
      await watcher.close();
    }
  });
}

interface Plan {
  readonly calls: NodeCalls;
  readonly watcher: ClusterWatcher;
  readonly before: ClusterState;
  readonly storing: readonly NodeId[];
  readonly force: boolean;
  readonly timeoutMs: number;
}

class RollingRestart {
  readonly #plan: Plan;
  readonly #restarted: NodeId[] = [];

  constructor(plan: Plan) {
    this.#plan = plan;
  }

  async run(chosen: readonly NodeId[]): Promise<Pick<ClusterState, 'health'> & { restarted: NodeId[] }> {
    const all = await this.#checkedProcesses(chosen);
    const processes = all.filter(
      ({ nodes }) => chosen.length === 0 || nodes.some((id) => chosen.includes(id)),
    );
    let cluster = await this.#untilCaughtUp();
    for (const one of processes) {
      const pause = pauseOf(one, cluster);
      if (pause !== undefined && all.length >= MACHINES_WITHOUT_PAUSE_MIN && !this.#plan.force)
        throw this.#failure(
          `the cluster cannot spare ${nodeList(one.nodes)}: ${pause}. ${cluster.health.reasons.join(' ')} Add --force to accept that.`,
        );
      printMessage(`Restarting ${nodeList(one.nodes)}.${pause === undefined ? '' : ` Meanwhile ${pause}.`}`);
      await this.#restart(one);
      this.#restarted.push(...one.nodes);
      cluster = await this.#untilCaughtUp();
      // A start can still fail after the node has first answered, so its report is read again.
      await this.#restart(one);
    }
    return { restarted: this.#restarted.toSorted((a, b) => a - b), health: cluster.health };
  }

  /** Refuses an unknown node, and a cluster with a node that is down. */
  #runningNodes(chosen: readonly NodeId[]): readonly NodeState[] {
    const { before, storing, force } = this.#plan;
    for (const id of chosen.filter((one) => !storing.includes(one))) {
      if (before.nodes.some((node) => node.id === id))
        throw misuse(`node ${id} stores no shards, so it takes no admin requests. ${ON_ITS_MACHINE}`);
      throw notFound(`there is no node ${id}. See "predastore node list".`);
    }
    const nodes = before.nodes.filter(({ id }) => storing.includes(id));
    const down = nodes.filter(({ status }) => status === undefined).map(({ id }) => id);
    const isHopeless = down.length === nodes.length || down.some((id) => chosen.includes(id));
    if (down.length > 0 && (isHopeless || !force))
      throw this.#failure(
        `no answer came from ${nodeList(down)}. ${before.health.summary} Start what is down with "systemctl start predastore"${isHopeless ? '' : ', or add --force'}.`,
      );
    return nodes.filter(({ status }) => status !== undefined);
  }

  /** The metadata leader comes last, so that the cluster elects a leader only once. */
  async #checkedProcesses(chosen: readonly NodeId[]): Promise<readonly NodeProcess[]> {
    const { calls } = this.#plan;
    const processes = new Map<string, NodeProcess>();
    const isLeader = ({ status }: NodeState): number => Number(status?.is_leader === true);
    for (const { id } of this.#runningNodes(chosen).toSorted((a, b) => isLeader(a) - isLeader(b))) {
      const check = chosen.length === 0 || chosen.includes(id);
      const answer = await calls.ask<Report>(id, 'AdminRestart', { check });
      if (answer.kind === 'silent' && check) throw this.#refused(id, answer.reason);
      const startId = answer.kind === 'answer' ? answer.result.start_id : `node ${id}`;
      processes.set(startId, { id, startId, nodes: [...(processes.get(startId)?.nodes ?? []), id] });
    }
    return [...processes.values()];
  }

  async #restart({ id, startId }: NodeProcess): Promise<void> {
    const { calls, force } = this.#plan;
    // The node ignores the request once it has another start id, so a lost request or reply does no harm.
    await this.#wait(async () => {
      const answer = await calls.ask<Report>(
        id,
        'AdminRestart',
        { start_id: startId, force },
        REPORT_TIMEOUT_MS,
      );
      if (answer.kind === 'silent' && answer.reason.startsWith(REFUSAL))
        throw this.#refused(id, answer.reason);
      if (answer.kind === 'silent' || answer.result.start_id === startId)
        return `Waiting for node ${id} to come back.`;
      const { problem } = answer.result;
      if (problem === undefined) return undefined;
      throw this.#failure(
        `node ${id} did not start with its files, and runs with its previous settings: ${problem}`,
      );
    });
  }

  async #untilCaughtUp(): Promise<ClusterState> {
    let cluster = this.#plan.before;
    await this.#wait(async () => {
      cluster = await this.#plan.watcher.assess();
      const obstacle = obstacleOf(cluster, this.#plan);
      return obstacle && `Waiting for the cluster to catch up. ${obstacle}`;
    });
    return cluster;
  }

  #wait(look: () => Promise<string | undefined>): Promise<void> {
    const remedy = `See "predastore doctor", or raise --timeout. ${this.#done()}`;
    return waitUntil(look, { limit: { timeoutMs: this.#plan.timeoutMs, remedy } });
  }

  #refused(id: NodeId, reason: string): CommandError {
    if (reason.startsWith(REFUSAL))
      return this.#failure(`node ${id} refuses to restart: ${reason.slice(REFUSAL.length)}`);
    return this.#failure(
      `node ${id} cannot be restarted from here, because it runs an earlier release or does not serve (${reason}). ${ON_ITS_MACHINE}`,
    );
  }

  #failure(message: string): CommandError {
    return new CommandError(EXIT.failed, `${message.replace(/\.?$/, '.')} ${this.#done()}`);
  }

  #done(): string {
    const restarted = this.#restarted;
    return restarted.length === 0 ? 'No restart was completed.' : `Restarted so far: ${nodeList(restarted)}.`;
  }
}

/** Why no node may stop now; undefined if one may. */
function obstacleOf({ nodes, health }: ClusterState, { before, storing, force }: Plan): string | undefined {
  const mustBeReady = (id: NodeId): boolean =>
    storing.includes(id) && (!force || before.nodes.some((node) => node.id === id && node.ready));
  const unready = nodes.find(({ id, ready }) => !ready && mustBeReady(id));
  const tolerated = ({ failures_tolerated: count = -1 }: typeof health): number => count;
  const isAsBefore = force && !before.health.caught_up && tolerated(health) >= tolerated(before.health);
  if (!health.caught_up && !isAsBefore) return health.reasons[0] ?? health.summary;
  return unready && `Node ${unready.id} is ${unready.condition}.`;
}

/** Which requests wait or fail while the process is down, as a clause; undefined if the others serve all. */
function pauseOf({ nodes: ids }: NodeProcess, { nodes, health }: ClusterState): string | undefined {
  const members = health.metadata_nodes ?? [];
  if (nodes.every(({ id }) => ids.includes(id))) return 'all requests wait';
  if (members.length < MACHINES_WITHOUT_PAUSE_MIN && ids.some((id) => members.includes(id)))
    return 'all requests wait for the metadata, and those at other nodes may fail';
  if ((health.failures_tolerated ?? 0) >= ids.length) return undefined;
  const stopped = counted(ids.length, 'more stopped node');
  return `requests that need its shards or its metadata replica fail, because the cluster does not tolerate ${stopped}`;
}
