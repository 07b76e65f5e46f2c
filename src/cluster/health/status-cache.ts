// The one place from which a node asks the storage nodes for their status. Each caller says how old a report
// may be. The cache sends nothing by itself, so it causes no traffic on an idle cluster.
//
// Invariants:
//   1. A caller that accepts no age gets a report that was requested after its call began. Every decision
//      that refuses or deletes something must ask in that way.
//   2. Each node has its own requests, so a silent node delays only the callers that ask for it.
//   3. The handler of `s3.admin.status` never calls this, or the nodes would ask each other without end.

import type { NodeId } from '../../base/core/ids.ts';
import { settledWithin, type Clock } from '../../base/platform/clock.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { Barrier } from '../../metadata/log/barrier.ts';
import { observeNode, type AskNode } from './observe.ts';
import type { NodeObservation } from './shard-state.ts';

/** Callers that need a newer report than the one in flight wait this long for it, and then share the next. */
const GATHER_MS_MAX = 100;

/** Undefined: the node did not answer. */
type Report = ReplyOf<'AdminStatus'> | undefined;

export class StatusCache {
  /** For the other reports, which are not cached. */
  readonly ask: AskNode;
  readonly #clock: Clock;
  readonly #requests = new Map<NodeId, Barrier<Report>>();
  /** The newest request to each node, which may still be in flight. */
  readonly #latest = new Map<NodeId, { readonly askedMs: number; readonly report: Promise<Report> }>();

  constructor(ask: AskNode, clock: Clock) {
    this.ask = ask;
    this.#clock = clock;
  }

  /** The age of a report counts from its request. */
  of(node: NodeId, ageMsMax = 0): Promise<Report> {
    const latest = this.#latest.get(node);
    if (latest !== undefined && this.#clock.monotonicMs() - latest.askedMs < ageMsMax) return latest.report;
    const requests = this.#requests.get(node) ?? this.#requestsTo(node);
    this.#requests.set(node, requests);
    return requests.pass();
  }

  /** The map has the order of `nodes`. */
  async ofAll(nodes: Iterable<NodeId>, ageMsMax = 0): Promise<ReadonlyMap<NodeId, Report>> {
    return new Map(
      await Promise.all([...nodes].map(async (id) => [id, await this.of(id, ageMsMax)] as const)),
    );
  }

  /** What the health verdict needs of a node, from a new report. */
  async observe(node: NodeId): Promise<NodeObservation> {
    return observeNode(node, await this.of(node), this.ask);
  }

  #requestsTo(node: NodeId): Barrier<Report> {
    const send = (): Promise<Report> => {
      const latest = { askedMs: this.#clock.monotonicMs(), report: this.ask(node, 'AdminStatus') };
      this.#latest.set(node, latest);
      return latest.report;
    };
    const headStart = (): Promise<void> =>
      settledWithin(this.#clock, GATHER_MS_MAX, Promise.resolve(this.#latest.get(node)?.report));
    return new Barrier(send, undefined, headStart);
  }
}
