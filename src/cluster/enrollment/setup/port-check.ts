// Tests the ports between this machine and every running node, in both directions, before the machine joins.
//
// The machine probes the ports of the nodes. It then answers probes on its own future ports, and asks each
// node to probe those (../server/port-tests.ts). What cannot be tested becomes a notice, not a refusal.

import { isIP } from 'node:net';
import { PORT_SERVICE_NAMES } from '../../../contracts/peer-ports.ts';
import { isPredastoreError, PredastoreError } from '../../../base/core/errors.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { answerProbes, portText, probePort, type ProbeResult } from '../../../base/platform/port-probe.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import type { PortPlan } from '../join-protocol.ts';
import type { JoinClient, Machine } from './join-client.ts';
import { resolveHost } from '../../../base/platform/host-addresses.ts';

/** More would bury the remedy. */
const LISTED_PORTS_MAX = 8;
const CAUSES = { silent: 'no answer', refused: 'refused', unresolved: 'the name does not resolve' } as const;

type Peer = PortPlan['peers'][number];
type TestedPort = PortPlan['own'][number];

interface Findings {
  /** Clauses. */
  readonly blocked: readonly string[];
  readonly notices: readonly string[];
}

/** Throws `peer-unreachable` if a port is blocked. Resolves with notices about what was not tested. */
export async function requireOpenPorts(
  client: JoinClient,
  machine: Machine,
  plan: PortPlan | undefined,
): Promise<readonly string[]> {
  const first = await testPorts(client, machine, plan);
  if (first.blocked.length === 0) return first.notices;
  // A node may have stopped since the cluster listed its ports.
  const { blocked, notices } = await testPorts(client, machine, (await client.check(machine)).ports);
  if (blocked.length === 0) return notices;
  const more = blocked.length > LISTED_PORTS_MAX ? `; and ${blocked.length - LISTED_PORTS_MAX} more` : '';
  throw new PredastoreError(
    'peer-unreachable',
    `${blocked.slice(0, LISTED_PORTS_MAX).join('; ')}${more}. Check these addresses, and allow the ports in the firewalls of the machines and between them. Then repeat the command: nothing was changed, and the token is still valid.`,
  );
}

async function testPorts(
  client: JoinClient,
  machine: Machine,
  plan: PortPlan | undefined,
): Promise<Findings> {
  if (plan === undefined) return untested('the cluster', 'it runs an earlier release');
  // Another program may have a NATS port. The cluster then chooses other metadata members.
  const listeners = await Promise.all(plan.own.map(answerProbes));
  const answering = plan.own.filter((_, at) => listeners[at] !== undefined);
  try {
    const findings = await Promise.all(
      plan.peers.flatMap((peer) => [testOutbound(peer), testInbound(client, machine, peer, answering)]),
    );
    return merged(findings);
  } finally {
    await Promise.all(listeners.flatMap((listener) => listener?.close() ?? []));
  }
}

async function testOutbound({ node, ports }: Peer): Promise<Findings> {
  const findings = ports.map(async (port) => {
    const { kind } = await probePort(port, { clock: systemClock, random: systemRandom });
    // The refusal by a port without a listener shows that packets get through.
    if (kind === 'refused' && !port.isListening) return [];
    return findingsOf('this machine', `node ${node}`, port, kind);
  });
  return merged((await Promise.all(findings)).flat());
}

async function testInbound(
  client: JoinClient,
  machine: Machine,
  { node, endpoint }: Peer,
  answering: readonly TestedPort[],
): Promise<Findings> {
  const name = `node ${node}`;
  // No node connects to a gateway without storage.
  if (machine.onlyRole === 'gateway') return merged([]);
  if (endpoint === undefined) return untested(name, 'it is down or has no S3 endpoint');
  try {
    const from = await resolveHost(machine.host);
    if (![0, isIP(from)].includes(isIP(endpoint.host)))
      return untested(name, `this machine uses IPv${isIP(from)}, and that node may lack it`);
    const { results } = await client.probe(endpoint, machine, from);
    if (results.length === 0) return untested(name, `it does not see requests come from ${machine.host}`);
    const findings = results
      .filter((port) => answering.some((own) => portText(own) === portText(port)))
      .flatMap((port) => findingsOf(name, 'this machine', port, port.result));
    return merged(findings);
  } catch (error) {
    if (!isPredastoreError(error)) throw error;
    return untested(name, error.message.replace(/\.$/, ''));
  }
}

function findingsOf(
  from: string,
  to: string,
  port: TestedPort,
  result: ProbeResult['kind'],
): readonly Findings[] {
  if (result === 'open') return [];
  const place = `${to} at ${portText(port)}`;
  if (result === 'error') {
    const notice = `${place} was not tested, because ${from} could not send a probe. Check \`predastore status\` afterwards.`;
    return [{ blocked: [], notices: [notice] }];
  }
  const clause = `${from} cannot reach ${place} (${PORT_SERVICE_NAMES[port.service]}, ${CAUSES[result]})`;
  return [{ blocked: [clause], notices: [] }];
}

function merged(findings: readonly Findings[]): Findings {
  return {
    blocked: findings.flatMap(({ blocked }) => blocked),
    notices: findings.flatMap(({ notices }) => notices),
  };
}

function untested(peer: string, reason: string): Findings {
  const notice = `it was not tested whether ${peer} can reach this machine (${reason}). Check \`predastore status\` afterwards.`;
  return { blocked: [], notices: [notice] };
}
