// Checks that a node can bind all of its listen addresses, before the node writes or starts anything.

import { createSocket } from 'node:dgram';
import { createServer, isIPv6 } from 'node:net';
import { CHANGED_ADDRESS_REMEDY } from '../contracts/config/address.ts';
import { natsNodes, plainListenerOf, type Config, type NodeConfig } from '../contracts/config/config.ts';
import { invalidConfig, messageOf, systemCodeOf } from '../base/core/errors.ts';
import type { DataDirectory } from '../storage/data-directory/data-directory.ts';
import { natsRecordFile } from './nats-server/nats-supervisor.ts';
import { runningProcess } from '../storage/data-directory/process-record.ts';
import { ownerOf, type SocketOwner } from './socket-owner.ts';
import type { Port } from '../base/platform/port-probe.ts';
import { PassingCondition } from '../base/core/passing-condition.ts';
import { joinHostPort } from '../base/core/host-port.ts';
import { listeningAddresses, resolveHost } from '../base/platform/host-addresses.ts';

export interface ListenerAddress extends Port {
  /** The service that listens at the address. */
  readonly what: string;
  /** nats-server listens at only one address of a name. */
  readonly isOfNats?: true;
}

/** Why a node cannot listen; `problem` ends without a full stop. */
export interface ListenProblem {
  readonly problem: string;
  readonly remedy: string;
  /** The data directory of the Predastore process that already holds the address. */
  readonly takenFor?: string;
  /** The address may yet arrive or become free. */
  readonly mayPass?: true;
}

export interface ListeningNode {
  readonly config: Config;
  readonly node: NodeConfig;
  /** Whether the process of the node has this TCP port already, from an earlier start. */
  readonly hasPort?: (port: number) => boolean;
}

/** Throws `invalid-config` when another process uses an address of the node. */
export async function requireFreeAddresses(
  listening: ListeningNode,
  directory: DataDirectory,
): Promise<void> {
  const obstacle = await findListenProblem(listening, directory);
  if (obstacle !== undefined) throw refusalOf(obstacle);
}

/** Throws a `PassingCondition` while the machine lacks an address or a name of the node. */
export async function requireOwnHosts(listening: ListeningNode): Promise<void> {
  const places = listenAddressesOf(listening);
  for (const place of places.filter((one) => one === places.find(({ host }) => host === one.host))) {
    const obstacle = await findAddressProblem([{ ...place, protocol: 'tcp', port: 0 }]);
    if (obstacle?.mayPass === true) throw refusalOf(obstacle);
  }
}

function refusalOf({ problem, remedy, mayPass }: ListenProblem): Error {
  const message = `${problem}. ${remedy}`;
  return mayPass === true ? new PassingCondition(message) : invalidConfig(message);
}

/** Finds the first address that the node cannot bind. */
export async function findListenProblem(
  listening: ListeningNode,
  directory: DataDirectory,
): Promise<ListenProblem | undefined> {
  // A NATS server that a killed node left running is stopped at the next start, so its ports do not count.
  const isNatsLeft = (await runningProcess(natsRecordFile(directory.nats))) !== undefined;
  return findAddressProblem(listenAddressesOf(listening, isNatsLeft), listening.hasPort);
}

/** The first of these addresses on which this machine cannot listen. */
export async function findAddressProblem(
  places: readonly ListenerAddress[],
  hasPort?: ListeningNode['hasPort'],
): Promise<ListenProblem | undefined> {
  for (const [index, place] of places.entries()) {
    const twin = places.slice(0, index).find((other) => isSame(other, place));
    if (twin !== undefined) {
      const problem = `${nameOf(place)} is also the address for ${twin.what}`;
      return { problem, remedy: 'Give each an address or a port of its own.' };
    }
    const error = await tryToListen(place);
    const isOwn = systemCodeOf(error) === 'EADDRINUSE' && place.protocol === 'tcp' && hasPort?.(place.port);
    if (error !== undefined && isOwn !== true) return explainListenError(place, error);
  }
  return undefined;
}

export function listenAddressesOf(
  { config, node }: ListeningNode,
  isNatsLeft = false,
): readonly ListenerAddress[] {
  const { gateway, storage } = node;
  const plain = gateway === undefined ? undefined : plainListenerOf(config, node);
  const places: ListenerAddress[] = [];
  if (gateway !== undefined) places.push({ ...gateway, protocol: 'tcp', what: 'S3' });
  if (plain !== undefined) places.push({ ...plain, protocol: 'tcp', what: 'plain S3' });
  if (!isNatsLeft) places.push(...natsAddressesOf({ config, node }));
  if (storage === undefined) return places;
  const { host, port } = storage;
  places.push({ host, port, protocol: config.transport === 'quic' ? 'udp' : 'tcp', what: 'shards' });
  return places;
}

function natsAddressesOf({ config, node }: ListeningNode): readonly ListenerAddress[] {
  const servers = natsNodes(config);
  const own = servers.find(({ id }) => id === node.id)?.natsServer;
  if (own === undefined) return [];
  const { host, port, clusterPort, monitorPort } = own;
  const places: ListenerAddress[] = [{ host, port, protocol: 'tcp', what: 'NATS' }];
  if (servers.length > 1) places.push({ host, port: clusterPort, protocol: 'tcp', what: 'NATS routes' });
  if (monitorPort !== undefined)
    places.push({ host, port: monitorPort, protocol: 'tcp', what: 'NATS monitoring' });
  return places.map((place) => ({ ...place, isOfNats: true }));
}

function isSame(one: ListenerAddress, other: ListenerAddress): boolean {
  return one.host === other.host && one.port === other.port && one.protocol === other.protocol;
}

/** Binds the address briefly, and resolves with the error, if any. */
async function tryToListen(place: ListenerAddress): Promise<unknown> {
  const { host, isOfNats } = place;
  try {
    const address = isOfNats ? await resolveHost(host) : (await listeningAddresses(host))[0];
    return await tryToBind({ ...place, host: address });
  } catch (error) {
    return error;
  }
}

function tryToBind({ host, port, protocol }: Port): Promise<Error | undefined> {
  return new Promise((resolve) => {
    if (protocol === 'tcp') {
      const server = createServer();
      server.once('error', resolve);
      server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)));
      return;
    }
    const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
    socket.once('error', (error) => {
      socket.close();
      resolve(error);
    });
    socket.bind({ address: host, port, exclusive: true }, () => socket.close(() => resolve(undefined)));
  });
}

export async function explainListenError(place: ListenerAddress, error: unknown): Promise<ListenProblem> {
  const { host, port, what } = place;
  switch (systemCodeOf(error)) {
    case 'EADDRINUSE':
      return { ...taken(place, await ownerOf(place)), mayPass: true };
    case 'EADDRNOTAVAIL':
      return {
        problem: `${host} for ${what} is not an address of this machine`,
        remedy: `${CHANGED_ADDRESS_REMEDY}. Otherwise check the network, and that --node names a node of this machine.`,
        mayPass: true,
      };
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
    case 'EAI_FAIL':
      return {
        problem: `the name ${host} for ${what} does not resolve`,
        remedy: 'Check the name server, or correct the name.',
        mayPass: true,
      };
    case 'EACCES':
      return {
        problem: `port ${port} for ${what} is a privileged port`,
        remedy:
          'Choose one above 1023, or allow it: AmbientCapabilities=CAP_NET_BIND_SERVICE in the systemd unit.',
      };
    default:
      return {
        problem: `${nameOf(place)} cannot be bound (${messageOf(error)})`,
        remedy: 'Correct the address.',
      };
  }
}

function taken(place: ListenerAddress, owner: SocketOwner | undefined): ListenProblem {
  const remedy = 'Stop it, or choose another port.';
  if (owner === undefined) {
    const how = `\`ss -lnp 'sport = :${place.port}'\` as root names it`;
    return { problem: `${nameOf(place)} is in use by another process (${how})`, remedy };
  }
  const takenFor = dataOf(owner);
  const problem = `${nameOf(place)} is in use by process ${owner.pid}`;
  return { problem, remedy, ...(takenFor === undefined ? {} : { takenFor }) };
}

function nameOf({ host, port, protocol, what }: ListenerAddress): string {
  return `${protocol === 'udp' ? 'UDP ' : ''}${joinHostPort({ host, port })} for ${what}`;
}

/** The directory with the data of an s3d or of the nats-server that it started. */
function dataOf({ command }: SocketOwner): string | undefined {
  const flag = command.indexOf('--base-path');
  if (flag >= 0) return command[flag + 1];
  return command.map((word) => /^(.+)\/node-\d+\/nats\/nats\.conf$/.exec(word)?.[1]).find(Boolean);
}
