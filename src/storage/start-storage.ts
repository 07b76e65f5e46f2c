// Creates the transport that connects this node to the others.

import type { Config } from '../contracts/config/config.ts';
import { createTransport } from '../net/transport/create-transport.ts';
import type { LinkLoad } from '../base/core/link-load.ts';
import type { NodeKey } from '../net/transport/node-key.ts';
import type { PeerFilter, Transport } from '../net/transport/transport.ts';
import type { Runtime } from '../base/platform/runtime.ts';

export interface TransportPlan {
  readonly config: Config;
  readonly nodeKey: NodeKey;
  readonly membership: PeerFilter;
  readonly links?: LinkLoad;
}

export function startTransport(plan: TransportPlan, runtime: Runtime): Transport {
  return createTransport({
    kind: plan.config.transport,
    nodeKey: plan.nodeKey,
    membership: plan.membership,
    links: plan.links,
    clock: runtime.clock,
    logger: runtime.logger.child({ part: 'transport' }),
  });
}
