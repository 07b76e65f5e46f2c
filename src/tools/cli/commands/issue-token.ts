// Creates a join token for `predastore token add` and `node replace`. Its secret is generated here, and
// never sent to a node until a machine joins with it.

import { systemClock } from '../../../base/platform/clock.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { draftToken } from '../../../cluster/enrollment/tokens/draft-token.ts';
import { encodeJoinToken } from '../../../cluster/enrollment/tokens/join-token.ts';
import { supportedVersionOf } from '../../../cluster/upgrade/upgrade-state.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { CommandError, EXIT, misuse } from '../command.ts';
import type { ClusterAccess } from './cluster-access.ts';
import type { NodeCalls } from './node-calls.ts';

type Draft = Awaited<ReturnType<typeof draftToken>>;

interface IssuedToken extends ReplyOf<'AdminCreateJoinToken'> {
  readonly id: string;
  readonly text: string;
  /** The line to run on the new machine. */
  readonly command: string;
}

export function draftFor(access: ClusterAccess, ttlMs: number, uses = 1): Promise<Draft> {
  if (access.nkeyFile !== undefined && access.config === undefined)
    throw misuse(
      'a token gives access to the keys, so an operator key cannot create one. Run this on a node.',
    );
  return access.withClusterKey((key) => draftToken(key, systemClock.nowMs() + ttlMs, systemRandom, uses));
}

/** A repeated call with the same draft creates no second token. */
export async function issueToken(calls: NodeCalls, { token, request }: Draft): Promise<IssuedToken> {
  await requireOneRelease(calls);
  const { endpoints } = await calls.askAny('AdminCreateJoinToken', request);
  const text = encodeJoinToken({ ...token, endpoints });
  // `echo` is built into the shell, so the token does not appear in the list of processes.
  return { id: token.id, text, endpoints, command: `echo ${text} | predastore join -` };
}

/** A node that is down does not count, because it may be the one that the new machine replaces. */
async function requireOneRelease(calls: NodeCalls): Promise<void> {
  if ((await calls.report(undefined, 'AdminStatus'))?.cluster_version !== undefined) return;
  const statuses = await Promise.all(
    (await calls.storageNodes()).map((id) => calls.report(id, 'AdminStatus')),
  );
  if (new Set(statuses.flatMap((status) => (status ? supportedVersionOf(status) : []))).size <= 1) return;
  throw new CommandError(
    EXIT.failed,
    'no machine can join while the nodes run different releases. "predastore upgrade status" shows the next step.',
  );
}
