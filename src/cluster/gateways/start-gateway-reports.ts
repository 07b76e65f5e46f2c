// Connects the gateways without storage to the storage nodes (src/cluster/gateways).

import type { Bus } from '../../net/bus/connection.ts';
import { serveAccessKeys } from '../access-key-records.ts';
import { GatewayLink } from './gateway-link.ts';
import { GatewayRegistry } from './gateway-registry.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { FileDescription } from '../layout/file-differences.ts';
import { loadOrCreateNodeKey } from '../../net/transport/node-key.ts';
import { requireUnreservedId } from '../enrollment/tokens/reserved-ids.ts';

interface Plan {
  readonly bus: Bus;
  readonly layout: ClusterLayout;
}

/** On a storage node. */
export function startGatewayRegistry(
  { bus, layout, metadata }: Plan & { readonly metadata: MetadataPlane },
  runtime: Runtime,
): Pick<GatewayRegistry, 'describe' | 'stop'> {
  const logger = runtime.logger.child({ part: 'gateways' });
  const registry = new GatewayRegistry({
    layout,
    members: metadata.members,
    requireUnreservedId: (id, peerId) => requireUnreservedId(metadata, id, peerId),
    clock: runtime.clock,
    logger,
  }).serveOn(bus.control);
  const stopLookups = serveAccessKeys(bus.control, metadata.accessKeys);
  return {
    describe: () => registry.describe(),
    stop: () => {
      stopLookups();
      return registry.stop();
    },
  };
}

/** On a gateway without storage. The gates of `[[host]]` entries follow their files and send no reports. */
export async function startGatewayLink(
  {
    bus,
    layout,
    directory,
    file,
    accessLogProblem,
  }: Plan & {
    readonly directory: DataDirectory;
    readonly file: FileDescription;
    readonly accessLogProblem: () => string | undefined;
  },
  { clock, logger }: Runtime,
): Promise<GatewayLink | undefined> {
  if (layout.file.hostEntries) return undefined;
  const { peerId } = await loadOrCreateNodeKey(directory.nodeKeyFile);
  const connection = bus.control;
  return new GatewayLink({
    layout,
    connection,
    peerId,
    file,
    accessLogProblem,
    clock,
    logger: logger.child({ part: 'gateways' }),
  });
}
