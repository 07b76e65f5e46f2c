// Polls the nodes while the page is visible. The nodes keep the last hour of traffic, so the page fetches
// that history instead of recording it.

import type { Hour } from './last-hour.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { Health, ObservedNode } from './cluster-overview.ts';
import { countText } from '../format.ts';
import { describeFailure, isRefusal, type Session } from '../session.ts';

const LOOK_EVERY_MS = 5_000;
/** A frozen node must not delay the reports of the others. */
const ANSWER_LIMIT_MS = 4_000;
/** The node that answers waits for the frozen ones first. */
const HEALTH_LIMIT_MS = 8_000;
/** Nodes report a sample only after all of them have exchanged it. */
const SAMPLE_SETTLES_MS = 2_000;

export class ClusterWatch {
  nodes: readonly ObservedNode[] = [];
  /** Absent: the last request for it failed. */
  health: Health | undefined;
  /** Absent: no node has reported it yet. */
  hour: Hour | undefined;
  lookedMs = 0;
  /** The store has stopped accepting the key as an operator's. */
  isRefused = false;
  onChange: () => void = () => undefined;
  readonly #session: Session;
  #isStopped = false;

  constructor(session: Session) {
    this.#session = session;
  }

  start(): void {
    document.addEventListener('visibilitychange', this.#seen);
    void this.#run();
  }

  stop(): void {
    this.#isStopped = true;
    document.removeEventListener('visibilitychange', this.#seen);
    this.onChange = () => undefined;
  }

  async look(): Promise<void> {
    const members = await this.#members();
    const nodes = Promise.all(members.map((member) => this.#lookAt(member)));
    const signal = AbortSignal.timeout(HEALTH_LIMIT_MS);
    const health = this.#session.admin('AdminHealth', {}, { signal }).catch(() => undefined);
    this.hour = await this.#lookBack();
    [this.nodes, this.health] = await Promise.all([nodes, health]);
    this.lookedMs = Date.now();
    this.isRefused = false;
    this.onChange();
  }

  /** Asks every node to start the task. Says how many did, or rejects with the nodes that did not. */
  async startMaintenance(start: NonNullable<RequestOf<'AdminMaintenance'>['start']>): Promise<string> {
    const ids = (await this.#members()).map(({ id }) => id);
    const signal = AbortSignal.timeout(HEALTH_LIMIT_MS);
    const outcomes = await Promise.all(
      ids.map((node) =>
        this.#session.admin('AdminMaintenance', { start }, { node, signal }).then(
          () => [],
          (error: unknown) =>
            `Node ${node}: ${signal.aborted ? 'It does not answer.' : describeFailure(error)}`,
        ),
      ),
    );
    const problems = outcomes.flat();
    const started = `started on ${countText(ids.length - problems.length, 'node')}.`;
    if (problems.length > 0) throw new Error(`The task was ${started} ${problems.join(' ')}`);
    return started;
  }

  readonly #seen = (): void => void this.#turn();

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
      await this.#turn();
    }
  }

  async #turn(): Promise<void> {
    if (document.hidden || this.#isStopped) return;
    // If the store is unreachable, the last result stays on display with its time.
    await this.look().catch((error: unknown) => {
      this.isRefused = isRefusal(error, 'AccessDenied');
      this.onChange();
    });
  }

  async #members(): Promise<readonly ObservedNode[]> {
    const signal = AbortSignal.timeout(ANSWER_LIMIT_MS);
    try {
      const { nodes } = await this.#session.admin('AdminMembership', {}, { signal });
      return nodes.map(({ node: id, state, address, domain }) => ({ id, state, address, domain }));
    } catch {
      // A fenced node answers only status requests.
      const { node_id: id } = await this.#session.admin('AdminStatus', {}, { signal });
      return this.nodes.length > 0
        ? this.nodes
        : [{ id: Number(id), state: 'active', address: '', domain: '' }];
    }
  }

  async #lookAt({ id, state, address, domain }: ObservedNode): Promise<ObservedNode> {
    const at = { node: id, signal: AbortSignal.timeout(ANSWER_LIMIT_MS) };
    const silent = (): undefined => undefined;
    const [status, maintenance] = await Promise.all([
      this.#session.admin('AdminStatus', {}, at).catch(silent),
      this.#session.admin('AdminMaintenance', {}, at).catch(silent),
    ]);
    return { id, state, address, domain, status, maintenance };
  }

  /** Fetches the traffic only after a new sample is due. */
  async #lookBack(): Promise<Hour | undefined> {
    const { hour } = this;
    const endedMs = Date.parse(hour?.until ?? '');
    if (hour !== undefined && this.#session.nowMs - endedMs < hour.seconds * 1000 + SAMPLE_SETTLES_MS)
      return hour;
    const signal = AbortSignal.timeout(ANSWER_LIMIT_MS);
    // Nodes of an earlier release record no traffic.
    return this.#session.admin('AdminTraffic', {}, { signal }).catch(() => hour);
  }
}
