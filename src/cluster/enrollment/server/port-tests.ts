// The cluster's part in testing the ports of a machine before it joins (../setup/port-check.ts).
//
// Invariant: a node probes only the cluster's own ports, and the ports of the new node at the address that
// the request comes from. The caller has verified the token.

import { BlockList, isIPv6 } from 'node:net';
import { MEMBERS_MIN } from '../../members/member-plan.ts';
import { isWildcard } from '../../../contracts/config/address.ts';
import { natsNodes, storageNodes, type Config, type NodeConfig } from '../../../contracts/config/config.ts';
import type { OwnNode } from '../../../contracts/config/node-config-file.ts';
import { natsPortsOf, shardPortOf, type NodePort } from '../../../contracts/config/node-ports.ts';
import { messageOf } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { plainAddress } from '../../../base/core/ip-range.ts';
import { probePort } from '../../../base/platform/port-probe.ts';
import type { PortPlan, ProbeReply } from '../join-protocol.ts';
import type { EnrollmentParts } from './enrollment-parts.ts';
import { resolveAll } from '../../../base/platform/host-addresses.ts';

type Machine = Pick<OwnNode, 'host' | 'shardPort'> & { readonly id: number };

/**
 * Lists only the ports that respond to this node right now, so that a machine can join while another one is
 * down.
 */
export async function portPlanOf(parts: EnrollmentParts, machine: Machine): Promise<PortPlan> {
  const { config, record } = parts.layout;
  // Servers start and stop while the metadata members change.
  const isChanging = record?.metadata?.change !== undefined;
  const describe = async (node: NodeConfig): Promise<PortPlan['peers'][number]> => {
    const { id, host, storage, gateway } = node;
    const needed = [
      ...(storage === undefined || machine.shardPort === undefined ? [] : [shardPortOf(config, id, storage)]),
      ...(isChanging ? [] : (futureNatsPorts(parts, machine, node) ?? natsPortsOf(config, id, false))),
    ];
    const probed = await Promise.all(
      needed.map(async (port) => ({ port, ...(await probePort(port, parts)) })),
    );
    const ports = probed
      .filter(({ kind }) => kind === 'open' || kind === 'refused')
      .map(({ port, kind }) => ({ ...port, isListening: kind === 'open' }));
    const isAsked = storage !== undefined && gateway !== undefined && ports.some((port) => port.isListening);
    const endpoint = isAsked && { host: isWildcard(gateway.host) ? host : gateway.host, port: gateway.port };
    return { node: id, ports, ...(endpoint && { endpoint }) };
  };
  const nodes = config.nodes.filter(({ storage, natsServer }) => (storage ?? natsServer) !== undefined);
  return { own: ownPortsOf(parts, machine), peers: await Promise.all(nodes.map(describe)) };
}

export async function probeMachine(
  parts: EnrollmentParts,
  machine: Machine,
  sender: string | undefined,
): Promise<ProbeReply> {
  const ports = ownPortsOf(parts, machine);
  const addresses = await resolveAll(machine.host).catch((error: unknown) => {
    parts.logger.warn('cannot resolve the name of a joining machine', { reason: messageOf(error) });
    return undefined;
  });
  if (addresses === undefined) return { results: ports.map((port) => ({ ...port, result: 'unresolved' })) };
  const host = plainAddress(sender ?? '');
  const known = new BlockList();
  for (const address of addresses) known.addAddress(address, familyOf(address));
  if (!known.check(host, familyOf(host))) return { results: [] };
  const probe = async (port: NodePort): Promise<ProbeReply['results'][number]> => {
    const { kind } = await probePort({ ...port, host }, parts);
    return { ...port, result: kind };
  };
  return { results: await Promise.all(ports.map(probe)) };
}

function ownPortsOf(parts: EnrollmentParts, machine: Machine): readonly NodePort[] {
  if (machine.shardPort === undefined) return [];
  const id = machine.id as NodeId;
  const shards = shardPortOf(parts.layout.config, id, { host: machine.host, port: machine.shardPort });
  return [shards, ...(futureNatsPorts(parts, machine, { id, host: machine.host }) ?? [])];
}

/**
 * The third machine makes all three metadata members, whose servers get the ports of the first one. Undefined
 * if this join does not do that.
 */
function futureNatsPorts(
  { layout: { config } }: EnrollmentParts,
  machine: Machine,
  { id, host }: Pick<NodeConfig, 'id' | 'host'>,
): readonly NodePort[] | undefined {
  const servers = natsNodes(config);
  const [first] = servers;
  if (first === undefined || servers.length >= MEMBERS_MIN || !isThirdHost(config, machine)) return undefined;
  if (servers.some((server) => server.id === id)) return natsPortsOf(config, id, true);
  return natsPortsOf(config, first.id, true).map((port) => ({ ...port, node: id, host }));
}

function isThirdHost(config: Config, { host, shardPort }: Machine): boolean {
  const hosts = new Set(storageNodes(config).map((node) => node.host));
  return shardPort !== undefined && hosts.size === MEMBERS_MIN - 1 && !hosts.has(host);
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4';
}
