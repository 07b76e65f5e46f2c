// `predastore doctor`: has every node check itself, checks local nodes that cannot, and prints the results.
//
// The command must work when nothing else does, so a failure to reach the cluster is one of its results.

import { isIP } from 'node:net';
import type { Config } from '../../../contracts/config/config.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { nodeId, type NodeId } from '../../../base/core/ids.ts';
import {
  attempt,
  failed,
  ok,
  RESULTS,
  worstFirst,
  type Check,
  type Result,
} from '../../../cluster/doctor/check.ts';
import { checkSynchronization } from '../../../cluster/doctor/clocks.ts';
import {
  checkCluster,
  conflictWarning,
  notChecked,
  type NodeReport,
} from '../../../cluster/doctor/cluster-checks.ts';
import { checkPorts, isClosedShardPort } from '../../../cluster/doctor/ports.ts';
import { checkFixedAddress } from '../../../cluster/doctor/production.ts';
import type { InstalledNode } from '../../../cluster/enrollment/installed-node.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import type { DOCTOR } from '../declarations/doctor.ts';
import type { Input } from '../input.ts';
import { EXIT, report } from '../command.ts';
import { clusterAccess, variable, type ClusterAccess } from './cluster-access.ts';
import { ClusterWatcher } from './cluster-state.ts';
import { defaultNode } from './default-node.ts';
import { checkLocalNode, checkRunning, localNodes, type LocalNode } from './doctor-local.ts';
import { NodeCalls } from './node-calls.ts';

const CONNECT_TIMEOUT_MS = 3_000;

/** Without `node`, the check concerns the cluster or the machine of this command. */
export type Row = { readonly node?: NodeId } & Check;

interface Answers {
  readonly connection: Check;
  readonly reports: readonly NodeReport[];
}

export async function doctor(input: Input<typeof DOCTOR>): Promise<number> {
  const rows = await doctorRows(input);
  const result = rows[0]?.result ?? 'unknown';
  report(
    input.flags,
    { result, counts: countsOf(rows), checks: rows },
    doctorLines(rows, input.flags.all === true),
  );
  return result === 'failed' ? EXIT.failed : EXIT.ok;
}

/** The results of all checks, worst first. */
export async function doctorRows(input: Input<typeof DOCTOR>): Promise<readonly Row[]> {
  const { access, installed, problem } = locate(input);
  const { nodes: local, problems } = localNodes(access, installed, input.flags);
  const { connection, reports } = access === undefined ? notAsked(problem) : await askCluster(access, local);
  const selfChecked = reports.filter(({ isSelfChecked }) => isSelfChecked).map(({ node }) => node);
  const unchecked = local.filter(({ settings }) => !selfChecked.includes(settings.node.id));
  const direct = await Promise.all(
    unchecked.map(async (one) => ({ node: one.settings.node.id, checks: await checkLocalNode(one) })),
  );
  const ofNodes = [...reports, ...direct]
    .sort((a, b) => a.node - b.node)
    .flatMap(({ node, checks }) => checks.map((check) => ({ node, ...check })))
    // A node opens its shard port only after its metadata, so no firewall is to blame.
    .filter((row) => !reports.some(({ node, isWaiting }) => isWaiting && isClosedShardPort(row, node)));
  const general = await checkThisMachine(access?.config, local.length > 0, connection);
  const addresses = new Set(
    local.map(({ settings }) => settings.node.host).filter((host) => isIP(host) !== 0),
  );
  const fixed = await Promise.all([...addresses].map((address) => checkFixedAddress(address)));
  return worstFirst<Row>([...problems, connection, ...general, ...fixed, ...ofNodes]);
}

/** The results that say why a node of this machine does not run. They need no answer from the cluster. */
export async function stoppedNodeRows(input: Input<typeof DOCTOR>): Promise<readonly Row[]> {
  const { access, installed } = locate(input);
  const { nodes, problems } = localNodes(access, installed, input.flags);
  const rowsOf = async (one: LocalNode): Promise<readonly Row[]> =>
    (await checkRunning(one)).map((check) => ({ node: one.settings.node.id, ...check }));
  return [...problems, ...(await Promise.all(nodes.map(rowsOf))).flat()];
}

/** Unusable files of an installed node are a result. Any other error here is a usage error. */
function locate(input: Input<typeof DOCTOR>): {
  access?: ClusterAccess;
  installed: InstalledNode | undefined;
  problem?: unknown;
} {
  try {
    const access = clusterAccess(input);
    return { access, installed: access.node };
  } catch (error) {
    const configDir = input.flags['config-dir'];
    const cluster = input.cluster ?? variable('config');
    const installed = defaultNode({ configDir, cluster, environment: process.env });
    if (installed === undefined || (configDir !== undefined && input.cluster !== undefined)) throw error;
    return { installed, problem: error };
  }
}

function notAsked(error: unknown): Answers {
  const remedy = 'Correct the other failures, and start the nodes that are stopped.';
  return {
    connection: failed('cluster', `This command cannot reach the cluster: ${messageOf(error)}`, remedy),
    reports: [],
  };
}

async function askCluster(access: ClusterAccess, local: readonly LocalNode[]): Promise<Answers> {
  const isLocal = (id: NodeId): boolean => local.some(({ settings }) => settings.node.id === id);
  const config: Config | undefined = local[0]?.settings.config ?? access.config;
  const uncheckedOf = (asked: readonly NodeId[]): NodeReport[] =>
    (config?.nodes ?? [])
      .filter(({ id }) => !asked.includes(id) && !isLocal(id))
      .map(({ id }) => ({ node: id, isSelfChecked: false, checks: [notChecked()] }));
  let calls: NodeCalls | undefined;
  try {
    const connected = (calls = await NodeCalls.connect(access, CONNECT_TIMEOUT_MS));
    const { ids, membership } = await connected.members();
    const reports = await checkCluster(
      ids,
      {
        status: (node) => connected.report(node, 'AdminStatus'),
        waiting: (node) => new ClusterWatcher(access).waitingReasonOf(node, membership),
        doctor: (node, request) => connected.ask<ReplyOf<'AdminDoctor'>>(node, 'AdminDoctor', request),
      },
      { clock: systemClock, isLocal },
    );
    // Nodes that store no shards have no admin operations.
    const others = uncheckedOf(ids);
    const gateways = (membership?.gateways ?? []).map(({ node, config_conflicts: conflicts = [] }) => ({
      node: nodeId(node),
      isSelfChecked: false,
      checks: conflicts.map(conflictWarning),
    }));
    return {
      connection: ok('cluster', 'This command is connected to NATS.'),
      reports: [...reports, ...others, ...gateways],
    };
  } catch (error) {
    return { ...notAsked(error), reports: uncheckedOf([]) };
  } finally {
    await calls?.close();
  }
}

async function checkThisMachine(
  config: Config | undefined,
  isNode: boolean,
  connection: Check,
): Promise<readonly Check[]> {
  if (isNode) return [await checkSynchronization()];
  if (config === undefined || connection.result === 'ok') return [];
  return attempt('ports', () => checkPorts(config, undefined, { clock: systemClock, random: systemRandom }));
}

function countsOf(rows: readonly Row[]): Readonly<Record<Result, number>> {
  const entries = RESULTS.map((result) => [result, rows.filter((row) => row.result === result).length]);
  return Object.fromEntries(entries) as Record<Result, number>;
}

export function doctorLines(rows: readonly Row[], showsAll: boolean): readonly string[] {
  const counts = countsOf(rows);
  const lines = rows
    .filter(({ result }) => showsAll || result !== 'ok')
    .flatMap(({ node, check, result, detail, remedy }) => [
      `${result.padEnd(8)} ${node === undefined ? '' : `node ${node}, `}${check}: ${detail}`,
      ...(remedy === undefined ? [] : [`${' '.repeat(8)} ${remedy}`]),
    ]);
  const summary = `${rows.length} checks: ${RESULTS.map((result) => `${counts[result]} ${result}`).join(', ')}.`;
  return [...lines, summary];
}
