// `predastore doctor`: prints the findings of the cluster, has every node check its machine, and checks the
// local nodes that cannot.
//
// The command must work when nothing else does, so a failure to reach the cluster is one of its results.

import { isIP } from 'node:net';
import type { Config } from '../../../contracts/config/config.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { type NodeId } from '../../../base/core/ids.ts';
import {
  attempt,
  failed,
  ok,
  RESULTS,
  unknown,
  worstFirst,
  type Check,
  type Result,
} from '../../../cluster/doctor/check.ts';
import { checkOffset, measureOffset } from '../../../cluster/doctor/clocks.ts';
import { checkPorts, isClosedShardPort } from '../../../cluster/doctor/ports.ts';
import { checkFixedAddress, checkSynchronization } from '../../../cluster/doctor/production.ts';
import type { InstalledNode } from '../../../cluster/enrollment/installed-node.ts';
import { FINDING_KINDS, type Finding } from '../../../cluster/health/findings.ts';
import { isMachineCode } from '../../../cluster/health/machine-findings.ts';
import { nodeList } from '../../../cluster/health/phrases.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { DOCTOR } from '../declarations/doctor.ts';
import type { Input } from '../input.ts';
import { EXIT, report } from '../command.ts';
import { clusterAccess, variable, type ClusterAccess } from './cluster-access.ts';
import { isNeedlessAdvice, type NodeState } from './cluster-state.ts';
import { defaultNode } from './default-node.ts';
import { checkLocalNode, checkRunning, localNodes, type LocalNode } from './doctor-local.ts';
import { NodeCalls } from './node-calls.ts';
import { statusFacts } from './status.ts';

const CONNECT_TIMEOUT_MS = 3_000;
const RESULT_OF = {
  critical: 'failed',
  warning: 'warning',
  unknown: 'unknown',
  advice: 'warning',
  info: 'ok',
} as const;

/** Without `node`, the check concerns the cluster or the machine of this command. */
export type Row = { readonly node?: number } & Check;

interface NodeReport {
  readonly node: NodeId;
  /** The node ran the checks of its machine itself. */
  readonly isSelfChecked: boolean;
  readonly checks: readonly Check[];
}

interface Answers {
  readonly connection: Check;
  readonly reports: readonly NodeReport[];
}

export async function doctor(input: Input<typeof DOCTOR>): Promise<number> {
  const { flags } = input;
  const { access } = locate(input);
  let nodes: readonly NodeState[] = [];
  const findings: readonly Row[] = await attempt('cluster', async () => {
    if (access === undefined) return [];
    const facts = await statusFacts(access, CONNECT_TIMEOUT_MS);
    nodes = facts.nodes;
    return (facts.health.findings ?? []).flatMap(findingRows);
  });
  const ofMachines = await machineRows(input, nodes);
  const current = findings.filter(({ code, node }) => !isCheckedAgain(code, node, ofMachines));
  const rows = worstFirst([...current, ...ofMachines]);
  const result = rows[0]?.result ?? 'unknown';
  const urgent = rows.filter(
    (row) =>
      row.result !== 'ok' &&
      !isNeedlessAdvice(nodes, row.severity ?? (row.result === 'failed' ? 'critical' : 'advice'), row.code),
  );
  const lines = doctorLines(rows, flags.verbose === true || flags.all === true ? rows : urgent);
  report(flags, { result, counts: countsOf(rows), checks: rows }, lines);
  return result === 'failed' ? EXIT.failed : EXIT.ok;
}

function findingRows({ code, severity, nodes, message: detail, remedy }: Finding): readonly Row[] {
  const check = FINDING_KINDS.get(code)?.check ?? 'node';
  const row = {
    check,
    result: RESULT_OF[severity],
    detail,
    ...(severity !== 'info' && { remedy }),
    code,
    severity,
  };
  return nodes.length === 0 ? [row] : nodes.map((node) => ({ node, ...row }));
}

/** A node finds these periodically, so the results that it has just returned are more recent. */
export function isCheckedAgain(
  code: string | undefined,
  node: number | undefined,
  rows: readonly Row[],
): boolean {
  return isMachineCode(code) && rows.some((row) => row.node === node && row.check === 'files');
}

/** The results of the checks of the machines, worst first. */
export async function machineRows(
  input: Input<typeof DOCTOR>,
  nodes: readonly NodeState[],
): Promise<readonly Row[]> {
  const { access, installed, problem } = locate(input);
  const { nodes: local, problems } = localNodes(access, installed, input.flags);
  const { connection, reports } =
    access === undefined ? notAsked(problem) : await askCluster(access, local, nodes);
  const selfChecked = reports.filter(({ isSelfChecked }) => isSelfChecked).map(({ node }) => node);
  const unchecked = local.filter(({ settings }) => !selfChecked.includes(settings.node.id));
  const direct = await Promise.all(
    unchecked.map(async (one) => ({ node: one.settings.node.id, checks: await checkLocalNode(one) })),
  );
  const starting = nodes.filter(({ status, waiting }) => status === undefined && waiting !== undefined);
  const ofNodes = [...reports, ...direct]
    .sort((a, b) => a.node - b.node)
    .flatMap(({ node, checks }) => checks.map((check) => ({ node, ...check })))
    // A node opens its shard port only after its metadata, so no firewall is to blame.
    .filter((row) => !starting.some(({ id }) => isClosedShardPort(row, id)));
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
    if (installed === undefined) throw error;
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

/** A node that does not check itself gets an `unknown` result, unless this command checks its machine. */
async function askCluster(
  access: ClusterAccess,
  local: readonly LocalNode[],
  nodes: readonly NodeState[],
): Promise<Answers> {
  const config: Config | undefined = local[0]?.settings.config ?? access.config;
  const ids = [...new Set([...nodes, ...(config?.nodes ?? [])].map(({ id }) => id))];
  const unchecked = (node: NodeId, reason?: string): NodeReport => {
    const isLocal = local.some(({ settings }) => settings.node.id === node);
    return { node, isSelfChecked: false, checks: isLocal ? [] : [notChecked(reason)] };
  };
  let calls: NodeCalls | undefined;
  try {
    const connected = (calls = await NodeCalls.connect(access, CONNECT_TIMEOUT_MS));
    const clocks = await clockChecks(connected, nodes);
    const ask = async (node: NodeId): Promise<NodeReport> => {
      // Nodes that store no shards have no admin operations.
      const { status } = nodes.find(({ id }) => id === node) ?? {};
      if (status === undefined) return unchecked(node);
      const answer = await connected.ask<ReplyOf<'AdminDoctor'>>(node, 'AdminDoctor', {});
      if (answer.kind === 'silent') return unchecked(node, answer.reason);
      const checks = [
        ...answer.result.checks,
        ...clocks.flatMap((clock) => (clock.node === node ? clock.check : [])),
        ...(status.ready === true ? [ok('node', 'The node is ready.')] : []),
        ...(status.config_conflicts
          ? []
          : [ok('configuration', 'Its configuration file agrees with the cluster.')]),
      ];
      return { node, isSelfChecked: true, checks };
    };
    const reports = await Promise.all(ids.map(ask));
    return { connection: ok('cluster', 'This command is connected to NATS.'), reports };
  } catch (error) {
    return { ...notAsked(error), reports: ids.map((id) => unchecked(id)) };
  } finally {
    await calls?.close();
  }
}

async function clockChecks(
  calls: NodeCalls,
  nodes: readonly NodeState[],
): Promise<readonly { readonly node: NodeId; readonly check: Check }[]> {
  const running = nodes.length > 1 ? nodes.filter(({ status }) => status !== undefined) : [];
  const offsets = await Promise.all(
    running.map(({ id }) =>
      measureOffset(async () => {
        const answer = await calls.ask<ReplyOf<'AdminDoctor'>>(id, 'AdminDoctor', { clock_only: true });
        return answer.kind === 'answer' ? answer.result.time_ms : undefined;
      }, systemClock),
    ),
  );
  const known = offsets.flatMap((offset) => offset ?? []);
  return running.map(({ id }, at) => ({ node: id, check: checkOffset(offsets[at], known) }));
}

function notChecked(reason: string | undefined): Check {
  const detail = 'Its machine and its connections to other nodes were not checked';
  const there = 'Run `predastore doctor` on that machine';
  if (reason === undefined) return unknown('node', `${detail}.`, `${there}.`);
  return unknown(
    'node',
    `${detail} (${reason}).`,
    `${there}. A node of an earlier release needs an upgrade first.`,
  );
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

/** Nodes with the same result share its lines. */
export function doctorLines(rows: readonly Row[], shown = rows): readonly string[] {
  const counts = countsOf(rows);
  const merged = new Map<string, readonly [Row, readonly number[]]>();
  for (const { node = [], ...row } of shown) {
    const key = JSON.stringify(row);
    merged.set(key, [row, (merged.get(key)?.[1] ?? []).concat(node)]);
  }
  const lines = [...merged.values()].flatMap(([{ check, result, detail, remedy, code, severity }, ids]) => [
    `${result.padEnd(8)} ${ids.length === 0 ? '' : `${nodeList(ids)}, `}${check}: ${detail}${code === undefined ? '' : ` [${severity}: ${code}]`}`,
    ...(remedy === undefined ? [] : [`${' '.repeat(8)} ${remedy}`]),
  ]);
  const summary = `${counted(rows.length, 'check')}: ${RESULTS.map((result) => counted(counts[result], result, result === 'warning' ? 'warnings' : result)).join(', ')}.`;
  const rest = `${rows.length - shown.length} of them need no action here; --verbose lists them.`;
  return [...lines, summary, ...(shown.length < rows.length ? [rest] : [])];
}
