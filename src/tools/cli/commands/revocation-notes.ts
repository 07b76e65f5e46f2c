// Tells the operator what a revocation may have left: keys that keep working, and logins on silent nodes.

import { ACCESS_KEYS_PER_PAGE_MAX } from '../../../base/core/limits.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { printMessage } from '../terminal.ts';
import type { NodeCalls } from './node-calls.ts';

export function keptKeyLines(ids: readonly string[] = []): readonly string[] {
  const lines = ids.map(
    (id) =>
      `${id}  keeps working, and was created through the admin API; after a leak: predastore key remove ${id}`,
  );
  const more = 'There may be more such keys. Once these are removed, predastore key list shows the rest.';
  return ids.length < ACCESS_KEYS_PER_PAGE_MAX ? lines : [...lines, more];
}

/**
 * Only its own node closes the logins of a NATS server, and a node that hangs does not. This never throws,
 * because the revocation has succeeded.
 */
export async function warnOfSilentNodes(calls: Pick<NodeCalls, 'storageNodes' | 'report'>): Promise<void> {
  const silent = await silentNodesText(calls).catch(
    (error: unknown) => `the nodes could not be listed (${messageOf(error)})`,
  );
  if (silent === undefined) return;
  printMessage(
    `predastore: warning: ${silent}. While s3d hangs and its nats-server runs, revoked NATS logins on that machine keep receiving bucket events. To end them, stop the service there: systemctl stop predastore`,
  );
}

async function silentNodesText(
  calls: Pick<NodeCalls, 'storageNodes' | 'report'>,
): Promise<string | undefined> {
  const nodes = await calls.storageNodes();
  const answers = await Promise.all(nodes.map((node) => calls.report(node, 'AdminMembership')));
  const silent = nodes.filter((_, at) => answers[at] === undefined);
  if (silent.length === 0) return undefined;
  return `${silent.length === 1 ? 'node' : 'nodes'} ${silent.join(', ')} did not answer`;
}
