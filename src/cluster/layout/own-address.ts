// Replaces the address in a node's file when the machine no longer has it, as after a new DHCP lease. The
// file stays as it is, because the service may not write it.
//
// Invariants:
//   1. The address of the file applies whenever the machine has it.
//   2. The node takes another address only if its file has `follow_address`, and one in another subnet only
//      with "any". A listen address that the operator has set, such as `--host`, is never replaced.
//   3. Only the single machine of a cluster takes a new address, because peers could not find it there. It
//      keeps that address when the cluster grows.

import { isIP } from 'node:net';
import { isLoopback, parseIpRange } from '../../base/core/ip-range.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { DONE, Task, warnOfFailure } from '../../base/platform/task.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { Config, NodeConfig } from '../../contracts/config/config.ts';
import { valueAt } from '../../contracts/config/setting-keys.ts';
import { machineAddresses, type MachineAddress } from './machine-address.ts';

const LOOK_INTERVAL_MS = 5_000;

interface Choice {
  /** False for a command, which must look for the node at the address that the node has announced. */
  readonly mayTakeNew: boolean;
  readonly addresses?: readonly MachineAddress[];
}

/** Returns `file` itself if its address applies. */
export function withOwnAddress(file: Config, record: ClusterRecord | undefined, choice: Choice): Config {
  const node = followingNode(file);
  const announced = record?.machines.find(({ id }) => id === node?.id)?.host;
  const mayTakeNew = choice.mayTakeNew && record?.machines.length === 1;
  if (node === undefined || (announced === node.host && !mayTakeNew)) return file;
  const usable = usableAddresses(node, announced, choice.addresses ?? machineAddresses());
  const host = usable.find((address) => mayTakeNew || [node.host, announced].includes(address)) ?? node.host;
  if (host === node.host) return file;
  const notice = `this machine does not have the address ${node.host} of ${file.file}, so the node uses ${host}. To keep that address, run "predastore node set-addresses ${node.id}=${host}"`;
  return { ...file, nodes: [movedNode(file, node, host)], notices: [...file.notices, notice] };
}

/** Restarts a single machine's node when a start would choose another address that the machine has. */
export function watchOwnAddress(
  file: Config,
  layout: { readonly record: ClusterRecord | undefined; readonly node: NodeConfig },
  { clock, logger, processControl }: Pick<Runtime, 'clock' | 'logger' | 'processControl'>,
): Task | undefined {
  const node = followingNode(file);
  if (node === undefined || processControl === undefined) return undefined;
  const step = (): Promise<typeof DONE | undefined> => {
    if (layout.record?.machines.length !== 1) return Promise.resolve(undefined);
    const from = layout.node.host;
    const [to = from] = usableAddresses(node, from, machineAddresses());
    if (to === from) return Promise.resolve(undefined);
    logger.warn('the address of this machine has changed', { from, to });
    processControl.restart();
    return Promise.resolve(DONE);
  };
  const onFailure = warnOfFailure(logger, 'the addresses of this machine cannot be read');
  return new Task({ name: 'following the address', clock, everyMs: LOOK_INTERVAL_MS, step, onFailure }).start(
    logger,
  );
}

/**
 * The node of a file from `init` or `join`, unless its address is fixed. An early file does not say whether
 * the operator chose its address to exclude another interface, whose subnet may contain that address too.
 */
function followingNode({ clusterId, nodes: [node, other] }: Config): NodeConfig | undefined {
  if (clusterId === undefined || node?.storage === undefined || other !== undefined) return undefined;
  const { followAddress = 'never' } = node.storage;
  const isFixed = followAddress === 'never' || isLoopback(node.host) || isIP(node.host) === 0;
  return isFixed ? undefined : node;
}

/** The addresses of the machine that the node may use, the best first. */
function usableAddresses(
  { host, storage }: NodeConfig,
  announced: string | undefined,
  addresses: readonly MachineAddress[],
): readonly string[] {
  const hasHost = (range: string): boolean => parseIpRange(range)?.contains(host) === true;
  if (addresses.some(({ address }) => hasHost(address))) return [host];
  const ofFamily = addresses.filter(({ address, isUsable }) => isUsable && isIP(address) === isIP(host));
  const groups = [ofFamily.filter(({ cidr }) => hasHost(cidr ?? ''))];
  if (storage?.followAddress === 'any')
    groups.push(
      ofFamily.filter(({ hasDefaultRoute }) => hasDefaultRoute),
      ofFamily,
    );
  return groups
    .map((group) => group.map(({ address }) => address))
    .flatMap((group) => [...group.filter((address) => address === announced), ...group]);
}

function movedNode({ input }: Config, node: NodeConfig, host: string): NodeConfig {
  const { s3Host, bindHost } = input.overrides;
  const { storage, natsServer, gateway, adminListener } = node;
  const hasListenAddress = (s3Host ?? bindHost ?? valueAt(input.table, 's3.host')) !== undefined;
  const moved = <T extends { readonly host: string }>(listener: T, isSet = false): T =>
    isSet || listener.host !== node.host ? listener : { ...listener, host };
  return {
    ...moved(node),
    ...(storage && { storage: moved(storage) }),
    ...(natsServer && { natsServer: moved(natsServer) }),
    ...(gateway && { gateway: moved(gateway, hasListenAddress) }),
    ...(adminListener && { adminListener: moved(adminListener, bindHost !== undefined) }),
  };
}
