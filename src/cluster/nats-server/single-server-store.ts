// Carries the metadata of a single embedded NATS server over into a cluster of several.
//
// A clustered nats-server deletes the streams that it wrote while it ran alone. So before the server joins a
// cluster it runs alone once more, on a port that no other node knows, until the view of this node has every
// record. Then the node marks itself for a restore (metadata/recovery/stream-succession.ts) and moves the old
// store aside. An interrupted start repeats these steps. carried-streams.ts takes care of the other streams.

import { once } from 'node:events';
import { readdir } from 'node:fs/promises';
import { createServer } from 'node:net';
import { basename, join } from 'node:path';
import { natsNodes, natsEncrypted, type Config, type NatsNode } from '../../contracts/config/config.ts';
import { ifExists, pathExists } from '../../base/platform/if-exists.ts';
import { assert } from '../../base/core/assert.ts';
import { invalidConfig, PredastoreError } from '../../base/core/errors.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { noMetrics } from '../../base/platform/metrics.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { dataDirectoryOf } from '../../storage/data-directory/data-directory.ts';
import { moveAside } from '../../storage/data-directory/move-aside.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { natsStoreOf, type NatsConfInput } from './nats-conf.ts';
import type { NatsSupervisor } from './nats-supervisor.ts';
import { resolveHost } from '../../base/platform/host-addresses.ts';

/** The content of the restore marker if no record is lost. Any other restore is provisional. */
export const CARRIED_OVER = 'carried over\n';

/** The stream of a single server, just before its messages are left behind. */
export interface LastMessages {
  readonly connection: BusConnection;
  readonly self: NodeId;
  readonly metadata: MetadataPlane;
}

export type LastMessagesReader = (messages: LastMessages, runtime: Runtime) => Promise<void>;

export interface CarryOverPlan extends Pick<NatsConfInput, 'node' | 'directory' | 'masterKey'> {
  readonly readLastMessages: LastMessagesReader;
  readonly settings: NodeSettings;
  readonly startServer: (config: Config, node: NatsNode) => Promise<NatsSupervisor>;
}

/** A server that is removed from its cluster deletes its Raft groups, but not their directory. */
export function isClusteredStore(store: string): boolean {
  return pathExists(join(store, 'jetstream', '$SYS', '_js_'));
}

/** Whether it holds the metadata of a server that ran alone. */
export function isSingleServerStore(store: string): boolean {
  return pathExists(join(store, 'jetstream', '$G', 'streams', METADATA_STREAM)) && !isClusteredStore(store);
}

/** The paths in the `directory` of a NATS server, the oldest first. */
export async function storesMovedAside(directory: string): Promise<readonly string[]> {
  const prefix = `${basename(natsStoreOf(directory))}.aside-`;
  const names = ((await ifExists(readdir(directory))) ?? []).filter((name) => name.startsWith(prefix));
  return names.sort().map((name) => join(directory, name));
}

/** Does nothing unless the configuration has several servers and the store was written by a single one. */
export async function carryOverSingleServer(plan: CarryOverPlan, runtime: Runtime): Promise<void> {
  const { settings, node } = plan;
  const store = natsStoreOf(plan.directory);
  if (natsNodes(settings.config).length === 1 || !isSingleServerStore(store)) return;
  if (node.storage === undefined) throw refusal('this node has no [[storage]] entry, and so no view');
  runtime.logger.info('the cluster grows from one NATS server to several: carrying the metadata over');
  const { view, restoreMarker, maintenanceFile } = dataDirectoryOf(settings.basePath, node.id);
  await completeView(plan, view, runtime);
  await replaceFile(restoreMarker, CARRIED_OVER, PRIVATE_MODE);
  // No record is lost, so the collection of orphans need not wait for an operator to accept the new stream.
  const { MaintenanceState, NEXT_STREAM } = await import('../../objects/maintenance/maintenance-state.ts');
  await (await MaintenanceState.open(maintenanceFile, runtime.logger)).update({ stream: NEXT_STREAM });
  const aside = await moveAside(store, runtime.clock);
  runtime.logger.info('the store of the single NATS server was moved aside', { aside });
}

/** After a crash the view lacks the last acknowledged commits. */
async function completeView(plan: CarryOverPlan, directory: string, runtime: Runtime): Promise<void> {
  const { settings, masterKey } = plan;
  const { host, clusterPort } = plan.node.natsServer;
  const node = { ...plan.node, natsServer: { host, clusterPort, port: await unusedPort(host) } };
  const nats = { ...settings.config.nats, embeddedTls: natsEncrypted(settings.config) };
  const config = { ...settings.config, nats, nodes: [node] };
  // An ordinary start loads these modules later, while the NATS servers elect their leaders.
  const { startBus } = await import('./start-bus.ts');
  const { openMetadata } = await import('../../metadata/open-metadata.ts');
  const { saveCarriedStreams } = await import('./carried-streams.ts');
  const cleanups: (() => Promise<void>)[] = [];
  try {
    const server = await plan.startServer(config, node);
    cleanups.push(() => server.stop());
    const bus = await startBus({ config, masterKey, role: 'node', name: `predastore-${node.id}` }, runtime);
    cleanups.push(() => bus.close());
    const plane = await openMetadata({
      connection: bus.control,
      self: node.id,
      servers: 1,
      directory,
      durability: 'supervised',
      streamMessages: Number.MAX_SAFE_INTEGER,
      clock: runtime.clock,
      random: runtime.random,
      logger: runtime.logger.child({ part: 'metadata' }),
      metrics: noMetrics,
    });
    cleanups.push(() => plane.close());
    const { fenced, fenceReason, isViewDamaged } = await plane.status();
    if (fenced) throw refusal(`the metadata is fenced (${fenceReason})`);
    if (isViewDamaged) throw refusal('the view of this node is damaged, so the new nodes could not fetch it');
    await plan.readLastMessages(
      { connection: bus.control, self: node.id, metadata: plane },
      { ...runtime, metrics: noMetrics },
    );
    // A snapshot waits until every acknowledged commit is written to the view.
    (await plane.snapshot()).close();
    await saveCarriedStreams({ connection: bus.control, directory: plan.directory }, runtime);
  } finally {
    for (const cleanup of cleanups.reverse()) await cleanup();
  }
}

async function unusedPort(host: string): Promise<number> {
  const probe = createServer().listen(0, await resolveHost(host));
  await once(probe, 'listening');
  const address = probe.address();
  await once(probe.close(), 'close');
  assert(typeof address === 'object' && address !== null, 'a TCP listener has a port');
  return address.port;
}

function refusal(cause: string): PredastoreError {
  return invalidConfig(
    `the metadata of this single NATS server cannot be carried over into a cluster: ${cause}. ` +
      'Go back to one [[db]] entry, and run "predastore recover" (docs/guide/recovery.md).',
  );
}
