// The CLI's client for the admin API. It sends requests over NATS as an operator, either to a specific node
// (`s3.admin.<id>.…`) or to any node.

import { connectBus, type Bus, type BusOptions } from '../../../net/bus/connection.ts';
import { createClient } from '../../../net/client/client.ts';
import { storageNodes } from '../../../contracts/config/config.ts';
import type { OperationName, ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { messageOf, isPredastoreError } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { askOverBus, firstAnswer, membersOf, type AskNode } from '../../../cluster/health/observe.ts';
import type { Membership } from '../../../cluster/health/verdict.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { deriveNkey } from '../../../net/bus/nkey.ts';
import { INBOX_PREFIX } from '../../../cluster/nats-server/nats-permissions.ts';
import { busAuthOf } from '../../../cluster/nats-server/start-bus.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { silentLogger } from '../../../base/platform/log.ts';
import { readPrivateText } from '../../../base/platform/text-file.ts';
import { EXIT, report } from '../command.ts';
import { commandErrorOf } from './admin-errors.ts';
import { refusal, clusterAccess, type ClusterAccess, type AccessInput } from './cluster-access.ts';

const CONNECT_TIMEOUT_MS = 5_000;

export type NodeAnswer<T> =
  | { readonly node: NodeId; readonly kind: 'answer'; readonly result: T }
  | { readonly node: NodeId; readonly kind: 'silent'; readonly reason: string };

/** Connects to the cluster that the command line names, runs `use`, and closes the connection. */
export async function withCalls(
  input: AccessInput,
  use: (calls: NodeCalls, access: ClusterAccess) => Promise<number>,
): Promise<number> {
  const access = clusterAccess(input);
  const calls = await NodeCalls.connect(access);
  try {
    return await use(calls, access);
  } finally {
    await calls.close();
  }
}

/** What a subcommand prints with and without --json. */
export interface Outcome {
  readonly json: unknown;
  readonly lines: readonly string[];
  readonly failed?: boolean;
}

/** Implements a command that makes its own calls, and prints their outcome. */
export function printOutcome(
  input: AccessInput & { readonly flags: { readonly json?: boolean } },
  act: (calls: NodeCalls) => Promise<Outcome>,
): Promise<number> {
  return withCalls(input, async (calls) => {
    const { json, lines, failed = false } = await act(calls);
    report(input.flags, json, lines);
    return failed ? EXIT.failed : EXIT.ok;
  });
}

/** Fetches every page of an admin listing. The cursor of the first page is empty. */
export async function allPages<Page extends { readonly next: string }>(
  fetchPage: (cursor: { readonly after?: string }) => Promise<Page>,
): Promise<Page[]> {
  const pages: Page[] = [];
  for (let after: string | undefined; after !== ''; after = pages.at(-1)?.next)
    pages.push(await fetchPage(after === undefined ? {} : { after }));
  return pages;
}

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

  /** Like `storageNodes`, with the cluster's membership, which is undefined if no configured node answers. */
  async members(): Promise<{ readonly ids: readonly NodeId[]; readonly membership: Membership | undefined }> {
    const { config } = this.#access;
    const configured = config === undefined ? [] : storageNodes(config).map(({ id }) => id);
    const membership =
      config === undefined
        ? await this.askAny('AdminMembership', {})
        : await firstAnswer(configured.map((id) => this.report(id, 'AdminMembership')));
    return { ids: membersOf(configured, membership), membership };
  }

  /** Asks one node. If it does not answer or refuses, the error names the node and the reason. */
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

  /** Asks any node; a refusal is thrown as the error of the command. */
  async askAny<Name extends OperationName>(
    operation: Name,
    parameters: RequestOf<Name>,
    silenceTimeoutMs?: number,
  ): Promise<ReplyOf<Name>> {
    try {
      // The client has checked the reply against the schema that this type is inferred from.
      return (await this.#call(undefined, operation, parameters, silenceTimeoutMs)) as ReplyOf<Name>;
    } catch (error) {
      throw isS3Error(error) ? commandErrorOf(error) : error;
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
    // The server stops if its node leaves the metadata members, and the connection then goes to another one.
    await this.#bus.control.whenConnected(CONNECT_TIMEOUT_MS);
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

async function connectOperator(access: ClusterAccess, connectTimeoutMs: number): Promise<Bus> {
  const { source, ...login } = await loginFor(access);
  const tls = access.natsEncrypted
    ? { ca: (await access.authorities('nats')).join('') }
    : access.config?.nats.tls;
  try {
    return await connectBus({
      servers: access.natsUrls,
      name: 'predastore operator',
      connectTimeoutMs,
      ...login,
      ...(tls === undefined ? {} : { tls }),
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
    });
  } catch (error) {
    // A wrong key derives a wrong login and a wrong CA. Other errors explain themselves.
    const isOtherKey =
      isPredastoreError(error) && (error.code === 'invalid-config' || error.message.includes('certificate'));
    if (!isOtherKey) throw error;
    throw refusal(error.message, `Is ${source} the key of these nodes?`, error);
  }
}

interface Login extends Pick<BusOptions, 'auth' | 'inboxPrefix'> {
  /** The file that it comes from. */
  readonly source: string;
}

async function loginFor(access: ClusterAccess): Promise<Login> {
  const { nkeyFile, config } = access;
  if (nkeyFile !== undefined) return nkeyLogin(readPrivateText(nkeyFile), nkeyFile);
  if (config === undefined || config.nats.urls.length === 0) {
    const seed = await access.withClusterKey((key) => deriveNkey(key, 'operator').seed);
    return nkeyLogin(seed, access.clusterKeyFile);
  }
  const { login, inboxPrefix } = config.nats;
  const auth = busAuthOf(login, silentLogger);
  return {
    source: config.file,
    ...(auth === undefined ? {} : { auth }),
    ...(inboxPrefix === undefined ? {} : { inboxPrefix }),
  };
}

function nkeyLogin(seed: string, source: string): Login {
  return { source, auth: { kind: 'nkey', seed }, inboxPrefix: INBOX_PREFIX.operator };
}
