// The part of a container's start that PREDASTORE_PEERS adds: it waits for the name service, and gives an
// empty volume either the first node of a cluster or a node that joins.

import { systemClock } from '../../../../base/platform/clock.ts';
import { createLogger } from '../../../../base/platform/json-logger.ts';
import { loadMasterKey } from '../../../../base/platform/master-key.ts';
import { systemRandom } from '../../../../base/platform/random.ts';
import { DEFAULT_NODE } from '../../../../cluster/enrollment/setup/first-node.ts';
import type { NodeSetup } from '../../../../cluster/enrollment/setup/node-setup.ts';
import { misuse } from '../../command.ts';
import { RECOVERY_PAGE } from '../surviving-disks.ts';
import type { SetupVariables } from '../variables.ts';
import { untilNamesAreCurrent } from './current-names.ts';
import { foundOrJoin } from './found-or-join.ts';
import { joinAction } from './join-peers.ts';
import { openPeerPoll, type PeerGroup, type PeerPoll } from './peer-poll.ts';

export interface PeerSetup {
  untilNamesAreCurrent(): Promise<void>;
  /** Calls `found` only if no other container has a node. `usedDisks` have survived this one's volume. */
  writeNode(setup: NodeSetup, found: () => Promise<void>, usedDisks: readonly string[]): Promise<void>;
}

/** Undefined without PREDASTORE_PEERS. Throws `invalid-config` if the variables do not fit together. */
export function peerSetupOf(variables: SetupVariables): PeerSetup | undefined {
  const { peers, peerService: service, address, encryptionKeyFile, port = DEFAULT_NODE.s3Port } = variables;
  if (peers === undefined) {
    if (service === undefined) return undefined;
    throw misuse('PREDASTORE_PEER_SERVICE has no effect without PREDASTORE_PEERS. Set both.');
  }
  if (address === undefined)
    throw misuse('PREDASTORE_PEERS needs PREDASTORE_ADDRESS. Set it to the name of this container.');
  if (encryptionKeyFile === undefined)
    throw misuse('PREDASTORE_PEERS needs PREDASTORE_ENCRYPTION_KEY_FILE. Give every container the same key.');
  if (variables.tls === false && peers.some((peer) => peer !== address))
    throw misuse('PREDASTORE_PEERS needs TLS, because joining sends the keys. Remove PREDASTORE_TLS=off.');
  const group: PeerGroup = { address, port, peers, service };
  const runtime = {
    clock: systemClock,
    random: systemRandom,
    logger: createLogger('info', { part: 'peers' }),
  };
  return {
    untilNamesAreCurrent: () => untilNamesAreCurrent(group, runtime),
    writeNode: async (setup, found, usedDisks) => {
      const key = await loadMasterKey(encryptionKeyFile);
      const poll = await openPeerPoll(group, key, runtime).finally(() => key.fill(0));
      const join = joinAction(setup, group, encryptionKeyFile, runtime);
      if (usedDisks.length > 0 && peers.length > 1)
        runtime.logger.warn(
          `the volume is empty, but ${usedDisks.join(' and ')} was used by a node, which returns once its cluster serves. If the cluster cannot serve, hold this container and recover it: see ${RECOVERY_PAGE}`,
        );
      // The first peer would create a new cluster beside these disks if it heard of an empty volume.
      const silent: PeerPoll = { ...poll, answer: () => Promise.resolve(() => Promise.resolve()) };
      await foundOrJoin(group, usedDisks.length > 0 ? silent : poll, { found, join }, runtime);
    },
  };
}
