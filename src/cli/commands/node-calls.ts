// The CLI's client for the admin API. It sends requests over NATS as an operator, either to a specific node
// (`s3.admin.<id>.…`) or to any node.

import type { Bus } from '../../bus/connection.ts';
import { createClient } from '../../client/client.ts';
import { storageNodes } from '../../config/config.ts';
import type { OperationName, ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import { messageOf, PredastoreError } from '../../core/errors.ts';
import type { NodeId } from '../../core/ids.ts';
import { askOverBus, firstAnswer, membersOf, type AskNode } from '../../health/observe.ts';
import type { Membership } from '../../health/verdict.ts';
import { systemRandom } from '../../platform/random.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { connectOperator } from './operator-bus.ts';

const CONNECT_TIMEOUT_MS = 5_000;

export type NodeAnswer<T> =
  | { readonly node: NodeId; readonly kind: 'answer'; readonly result: T }
  | { readonly node: NodeId; readonly kind: 'silent'; readonly reason: string };

export class NodeCalls {
  /** Asks one node for a report, with a short timeout. */
  readonly report: AskNode;
  readonly #bus: Bus;
  readonly #access: ClusterAccess;

  private constructor(bus: Bus, access: ClusterAccess) {
    this.#bus = bus;
    this.#access = access;
    this.report = askOverBus(bus);
  }

  static async connect(access: ClusterAccess, timeoutMs = CONNECT_TIMEOUT_MS): Promise<NodeCalls> {
    return new NodeCalls(await connectOperator(access, timeoutMs), access);
  }

  /** Nodes that store shards: those of the configuration file and those that the cluster lists. */
  async storageNodes(): Promise<readonly NodeId[]> {
    return (await this.members()).ids;
  }

  /**
   * The same, with the cluster's list. That is undefined if there is a file and none of its nodes answers.
   */
  async members(): Promise<{ readonly ids: readonly NodeId[]; readonly membership: Membership | undefined }> {
    const { config } = this.#access;
    const configured = config === undefined ? [] : storageNodes(config).map(({ id }) => id);
    const membership =
      config === undefined
        ? ((await this.#call(undefined, 'AdminMembership', {})) as Membership)
        : await firstAnswer(configured.map((id) => this.report(id, 'AdminMembership')));
    return { ids: membersOf(configured, membership), membership };
  }

  /** Asks one node; a node that does not answer, or refuses, is told with its reason. */
  async ask<T>(
    node: NodeId,
    operation: OperationName,
    parameters: object,
    silenceTimeoutMs?: number,
  ): Promise<NodeAnswer<T>> {
    try {
      const result = await this.#call(node, operation, parameters, silenceTimeoutMs);
      return { node, kind: 'answer', result: result as T };
    } catch (error) {
      const reason = isS3Error(error) ? `${error.code}: ${error.message}` : messageOf(error);
      return { node, kind: 'silent', reason };
    }
  }

  /** Asks any node; a refusal is thrown as a mistake of the user. */
  async askAny<Name extends OperationName>(
    operation: Name,
    parameters: RequestOf<Name>,
    silenceTimeoutMs?: number,
  ): Promise<ReplyOf<Name>> {
    try {
      // The client has checked the reply against the schema that this type is inferred from.
      return (await this.#call(undefined, operation, parameters, silenceTimeoutMs)) as ReplyOf<Name>;
    } catch (error) {
      if (!isS3Error(error)) throw error;
      const code = error.code === 'InvalidRequest' ? 'invalid-config' : 'peer-unreachable';
      throw new PredastoreError(code, error.message, error);
    }
  }

  close(): Promise<void> {
    return this.#bus.close();
  }

  async #call(
    node: NodeId | undefined,
    operation: OperationName,
    parameters: object,
    silenceTimeoutMs?: number,
  ): Promise<unknown> {
    const client = createClient({
      bus: this.#bus,
      ...(node === undefined ? {} : { node }),
      ...(silenceTimeoutMs === undefined ? {} : { silenceTimeoutMs }),
    });
    const context = { requestId: systemRandom.bytes(8).toString('hex').toUpperCase() };
    try {
      return (await client.call(operation, parameters, { context })).result;
    } finally {
      client.close();
    }
  }
}
