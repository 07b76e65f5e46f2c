// Joins a cluster without an operator. The container holds the cluster key, so it creates its own token.

import type { Runtime } from '../../../../base/platform/runtime.ts';
import { setUpJoiningNode } from '../../../../cluster/enrollment/setup/joining-node.ts';
import type { NodeSetup } from '../../../../cluster/enrollment/setup/node-setup.ts';
import { draftToken, type TokenDraft } from '../../../../cluster/enrollment/tokens/draft-token.ts';
import { NATS_PORT_DEFAULT } from '../../../../cluster/node-recovery/review-directory.ts';
import { ClusterAccess } from '../../commands/cluster-access.ts';
import { NodeCalls } from '../../commands/node-calls.ts';
import type { SetupActions } from './found-or-join.ts';
import type { PeerGroup } from './peer-poll.ts';
import { joinHostPort } from '../../../../base/core/host-port.ts';

const TOKEN_TTL_MS = 10 * 60_000;

export function joinAction(
  setup: NodeSetup,
  { address, port }: PeerGroup,
  clusterKeyFile: string,
  { clock, random, logger }: Pick<Runtime, 'clock' | 'random' | 'logger'>,
): SetupActions['join'] {
  // Attempts share a token while it lasts, because the cluster limits the open ones.
  let draft: TokenDraft | undefined;
  return async (hosts) => {
    const nats = hosts.map((host) => `tls://${joinHostPort({ host, port: NATS_PORT_DEFAULT })}`).join(',');
    const access = new ClusterAccess(undefined, { nats, 'cluster-key-file': clusterKeyFile });
    if (draft === undefined || draft.token.expiresMs <= clock.nowMs())
      draft = await access.withClusterKey((key) =>
        draftToken(key, Math.floor(clock.nowMs()) + TOKEN_TTL_MS, random),
      );
    const calls = await NodeCalls.connect(access);
    const reply = await calls.askAny('AdminCreateJoinToken', draft.request).finally(() => calls.close());
    const token = { ...draft.token, endpoints: reply.endpoints };
    const wanted = { host: address, s3Port: port, recovers: true };
    for (const notice of await setUpJoiningNode(setup, token, wanted, clock)) logger.warn(notice);
  };
}
