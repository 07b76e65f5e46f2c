// Asks for the verdict that `predastore status` prints, over one connection. Starting that command every few
// seconds would take most of the simulation's CPU time.

import { ClusterAccess } from '../../../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';

export function connectMonitor(natsUrls: readonly string[], keyFile: string): Promise<NodeCalls> {
  const access = new ClusterAccess(undefined, { nats: natsUrls.join(), 'encryption-key-file': keyFile });
  return NodeCalls.connect(access);
}
