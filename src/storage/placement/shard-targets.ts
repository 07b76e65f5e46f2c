// Tracks the node of each shard of a blob that is being written, and finds another after a node has refused.
//
// An outage ends, so any node may stand in for one that has failed, and repair or a move corrects that later.
// A lack of room does not end by itself. A full node is therefore replaced only if the blob stays as well
// spread over nodes and failure domains.
//
// Invariant: no shard that holds bytes stays assigned to a node that has refused it for lack of room, unless
// `leaveFullNode` has said so.

import { present } from '../../base/core/assert.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { NodeChoice, Pool } from './pool.ts';
import { countOf, slotsOf } from './spread.ts';

export class ShardTargets {
  /** Node of shard 0 … K+M-1. */
  readonly nodes: NodeId[];
  readonly #pool: Pool;
  readonly #choice: NodeChoice;
  readonly #indices: readonly number[];
  /** The nodes that would hold the blob if none had failed. */
  readonly #planned: NodeId[];
  /** The node that has to rebuild each shard if no spare takes it. */
  readonly #owners: NodeId[];
  readonly #failed: NodeId[] = [];
  readonly #full: NodeId[] = [];

  /** `indices` are the shards that hold bytes. */
  constructor(pool: Pool, choice: NodeChoice, indices: readonly number[]) {
    this.nodes = [...choice.nodes];
    this.#pool = pool;
    this.#choice = choice;
    this.#indices = indices;
    this.#planned = [...choice.planned];
    this.#owners = [...choice.nodes];
  }

  nodeOf(index: number): NodeId {
    return present(this.nodes[index], 'the node of a shard');
  }

  /** Gives the shard of a node that has failed to a spare. Undefined if none is left. */
  leaveFailedNode(index: number): NodeId | undefined {
    this.#failed.push(this.nodeOf(index));
    const spare = this.#choice.spares.find((node) => this.#isUsable(node) && !this.nodes.includes(node));
    const next = spare ?? present(this.#owners[index], 'the owner of a shard');
    if (!this.nodes.includes(next)) this.nodes[index] = next;
    return spare;
  }

  /** Gives the shard of a full node to another one, and returns the state of that node. */
  leaveFullNode(index: number): 'up' | 'down' | 'none' {
    const full = this.nodeOf(index);
    this.#full.push(full);
    const isStandIn = countOf(full, this.nodes) > countOf(full, this.#planned);
    if (!isStandIn && !this.#replan(index)) return this.#swapWithEmptyShard(index) ? 'up' : 'none';
    const vacant = this.#planned.filter((node) => countOf(node, this.#planned) > countOf(node, this.nodes));
    const next = present(this.#bestOf(vacant), 'a planned node without its shard');
    this.nodes[index] = this.#owners[index] = next;
    return this.#isUsable(next) ? 'up' : 'down';
  }

  #replan(index: number): boolean {
    const full = this.nodeOf(index);
    const at = this.#planned.indexOf(full);
    const others = this.#planned.toSpliced(at, 1);
    const keepsSpread = (node: NodeId): boolean =>
      countOf(node, others) < slotsOf(this.#pool.members.get(node)) &&
      this.#isAsFarFrom(others, node, full) &&
      this.#keepsShortBlobSpread(index, node);
    const next = this.#bestOf(
      this.#choice.order.filter((node) => !this.#full.includes(node) && keepsSpread(node)),
    );
    if (next !== undefined) this.#planned[at] = next;
    return next !== undefined;
  }

  /** Empty shards protect nothing, so the others must stay as well spread without them. */
  #keepsShortBlobSpread(index: number, node: NodeId): boolean {
    if (this.#indices.length === this.nodes.length) return true;
    const others = this.#owners.filter((_, at) => at !== index && this.#indices.includes(at));
    return this.#isAsFarFrom(others, node, this.nodeOf(index));
  }

  /** Whether `node` and its failure domain hold no more of the other shards than `full` and its domain. */
  #isAsFarFrom(others: readonly NodeId[], node: NodeId, full: NodeId): boolean {
    const pool = this.#pool;
    const domains = others.map((other) => pool.domainOf(other));
    return (
      countOf(node, others) <= countOf(full, others) &&
      countOf(pool.domainOf(node), domains) <= countOf(pool.domainOf(full), domains)
    );
  }

  /** A short blob has shards without bytes, which need no room. */
  #swapWithEmptyShard(index: number): boolean {
    const empty = this.nodes.findIndex(
      (node, at) =>
        !this.#indices.includes(at) &&
        this.#isUsable(node) &&
        this.#keepsShortBlobSpread(index, node) &&
        countOf(node, this.nodes) <= slotsOf(this.#pool.members.get(node)),
    );
    if (empty < 0) return false;
    [this.nodes[index], this.nodes[empty]] = [this.nodeOf(empty), this.nodeOf(index)];
    this.#owners[index] = this.nodeOf(index);
    return true;
  }

  #bestOf(nodes: readonly NodeId[]): NodeId | undefined {
    return nodes.find((node) => this.#isUsable(node)) ?? nodes[0];
  }

  #isUsable(node: NodeId): boolean {
    return this.#choice.isUp(node) && !this.#failed.includes(node) && !this.#full.includes(node);
  }
}
