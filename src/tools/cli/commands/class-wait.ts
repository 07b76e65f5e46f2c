// Waits until the data of a storage class has moved, and fails with the cause if it does not move.

import { systemClock } from '../../../base/platform/clock.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { StorageClassName } from '../../../contracts/storage-classes.ts';
import { CommandError, EXIT } from '../command.ts';
import { amountText, COUNTING, progressLines } from './class-text.ts';
import type { NodeCalls } from './node-calls.ts';
import { waitUntil } from './wait-until.ts';

/** A node that restarts is an obstacle for a shorter time. */
const BLOCKED_MAX_MS = 30_000;
/** A lifecycle pass may wait for the lease of a stopped node, and a large object moves for minutes. */
const STALLED_MAX_MS = 10 * 60_000;

type Reply = ReplyOf<'AdminStorageClasses'>;

/** Measures for how long the cluster has been in one state. */
class Stall {
  #state: unknown;
  #sinceMs = systemClock.monotonicMs();

  /** Throws if `state` has lasted for `limitMs`, unless there is no `cause`. */
  check(state: unknown, limitMs: number, cause: string | undefined): void {
    const nowMs = systemClock.monotonicMs();
    if (state !== this.#state) [this.#state, this.#sinceMs] = [state, nowMs];
    if (cause !== undefined && nowMs - this.#sinceMs >= limitMs)
      throw new CommandError(
        EXIT.failed,
        `${cause} The class has been changed, and its data moves when that is resolved. See predastore class list.`,
      );
  }
}

/** Without this request, the next lifecycle pass would start within a minute. */
export async function runTransitions(calls: NodeCalls, { wait }: { readonly wait?: boolean }): Promise<void> {
  const ids = await calls.storageNodes();
  const askAll = async (request: RequestOf<'AdminMaintenance'>) => {
    const asking = ids.map((id) => calls.ask<ReplyOf<'AdminMaintenance'>>(id, 'AdminMaintenance', request));
    const answers = await Promise.all(asking);
    return answers.flatMap((one) => (one.kind === 'answer' ? (one.result.lifecycle ?? []) : []));
  };
  const before = await askAll({ start: 'lifecycle' });
  if (wait !== true) return;
  const lastEnd = before.reduce((last, { completed }) => (completed > last ? completed : last), '');
  const stall = new Stall();
  await waitUntil(async () => {
    const nodes = await askAll({});
    const isRunning = nodes.some(({ running }) => running);
    if (!isRunning && nodes.some(({ completed }) => completed > lastEnd)) return undefined;
    // One node with a correct clock is enough to run the pass.
    const held = nodes.every((node) => node.held !== '') ? nodes[0]?.held : undefined;
    if (isRunning) stall.check('running', Infinity, undefined);
    else if (held !== undefined) stall.check('held', BLOCKED_MAX_MS, `Lifecycle rules are held: ${held}.`);
    else
      stall.check('idle', STALLED_MAX_MS, 'No node completes a lifecycle pass; predastore tasks says why.');
    return 'Waiting for the lifecycle pass.';
  });
}

/**
 * A lifecycle pass also ends if it has skipped objects, or began before the class was applied. Applying the
 * class again changes nothing, and counts the transitions that are still due.
 */
export async function untilTransitioned(calls: NodeCalls, name: StorageClassName): Promise<void> {
  const stall = new Stall();
  let fewest = Infinity;
  const look = async (): Promise<string | undefined> => {
    requireApplied(await calls.askAny('AdminStorageClasses', {}), name);
    const { change } = await calls.askAny('AdminStorageClasses', { action: 'apply', name });
    const due = change?.transitions;
    if (due === undefined) return COUNTING;
    if (due.objects === 0) return undefined;
    fewest = Math.min(fewest, due.objects);
    const left = `Lifecycle rules have yet to move ${amountText(due)} to ${name}.`;
    stall.check(fewest, STALLED_MAX_MS, `${left} They may wait for replication; see also predastore tasks.`);
    return left;
  };
  await waitUntil(look, { isCostly: true });
}

/** Nothing moves to a pending class, so its empty backlog proves nothing. */
function requireApplied({ classes }: Reply, name: string): void {
  if (classes.some((one) => one.name === name && one.pending))
    throw new CommandError(
      EXIT.failed,
      `${name} was changed meanwhile, and is pending. See predastore class list.`,
    );
}

/** Other classes may still have work. */
export async function untilMoved(calls: NodeCalls, name: string): Promise<Reply> {
  let reply: Reply = { classes: [] };
  const stall = new Stall();
  // Only the node that moves an object knows that it fails, and any node may answer.
  const failures = new Map<number, string>();
  const look = async (): Promise<string | readonly string[] | undefined> => {
    reply = await calls.askAny('AdminStorageClasses', {});
    requireApplied(reply, name);
    const { classes = [], problem } = reply.reencoding ?? {};
    const target = reply.classes.some((one) => one.name === name) ? name : 'STANDARD';
    const own = classes.find(({ storage_class: to }) => to === target);
    if (own === undefined) return doubtAboutEmptyBacklog(reply, stall);
    const { state, remaining_bytes: left } = own;
    if (hasGeneralProblem(reply)) failures.set(left, `${problem}.`);
    if (state === 'paused')
      stall.check(state, 0, 'Moves are paused. Continue them with predastore rs resume.');
    else if (state === 'waiting') stall.check(state, BLOCKED_MAX_MS, own.problem);
    else stall.check(left, STALLED_MAX_MS, failures.get(left));
    return progressLines(reply);
  };
  await waitUntil(look, { isCostly: true });
  return reply;
}

/** Whether the problem is not that of one class. */
function hasGeneralProblem({ reencoding }: Reply): boolean {
  const { classes = [], problem } = reencoding ?? {};
  return problem !== undefined && !classes.some((one) => one.problem === problem);
}

/** Undefined if the node has counted all records, so that a class without a backlog has moved. */
function doubtAboutEmptyBacklog(reply: Reply, stall: Stall): string | undefined {
  if (reply.reencoding?.remaining_objects === undefined) return COUNTING;
  const { state, classes = [], problem = 'The metadata cannot be read completely.' } = reply.reencoding;
  const isHeld = state === 'waiting' && hasGeneralProblem(reply);
  if (state === 'done' || (classes.length > 0 && !isHeld)) return undefined;
  stall.check('unproven', BLOCKED_MAX_MS, problem);
  return problem;
}
