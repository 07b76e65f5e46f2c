// Sets up a node that joins an existing cluster with a token.
//
// Invariants:
//   1. Everything that can be checked is checked before the token is used.
//   2. The node's key is on disk before the token is used. It identifies the machine when the reply is lost
//      and the command is repeated.

import { readFile } from 'node:fs/promises';
import { withoutUndefined } from '../../../contracts/config/schema.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { spaceAt } from '../../../storage/data-directory/startup-space.ts';
import { pathExists } from '../../../base/platform/if-exists.ts';
import { invalidConfig, PredastoreError } from '../../../base/core/errors.ts';
import { PRIVATE_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { probePort } from '../../../base/platform/port-probe.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { generateNodeKey, loadNodeKey } from '../../../net/transport/node-key.ts';
import { requestForEmptyDirectory } from '../../node-recovery/recovery-request.ts';
import { NODE_FILES } from '../installed-node.ts';
import { fingerprintOf, sha256Of, type JoinRequest } from '../join-protocol.ts';
import { type Endpoint, type JoinToken } from '../tokens/join-token.ts';
import { requireFreeListeners } from './first-node.ts';
import { JoinClient, type JoinClock } from './join-client.ts';
import type { NodeSetup } from './node-setup.ts';
import { requireOpenPorts } from './port-check.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';
import { lastingAddress } from '../../layout/machine-address.ts';

/** The cluster chooses what is undefined. */
export interface JoiningNode {
  readonly host?: string | undefined;
  readonly s3Port?: number | undefined;
  readonly shardPort?: number | undefined;
  readonly domain?: string | undefined;
  readonly weight?: number | undefined;
  readonly onlyRole?: JoinRequest['onlyRole'];
  /** Takes the place of the node that has this address, if there is one. */
  readonly recovers?: boolean | undefined;
  readonly parity?: boolean | undefined;
}

/** Resolves with notices for the operator. */
export async function setUpJoiningNode(
  setup: NodeSetup,
  token: JoinToken,
  wanted: JoiningNode,
  clock: JoinClock,
): Promise<readonly string[]> {
  const client = new JoinClient(token, clock);
  const keyFile = setup.path(NODE_FILES.nodeKey);
  const { privateKey, peerId } = pathExists(keyFile) ? await loadNodeKey(keyFile) : generateNodeKey();
  const nodeKeyPem = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  const retrySecret = sha256Of(`predastore join retry v1\n${nodeKeyPem}`);
  const host = wanted.host ?? lastingAddress(await client.localAddress());
  const { totalBytes, availableBytes } = await spaceAt(systemFiles, setup.plan.dataDirectory);
  const space = { totalBytes, availableBytes };
  const machine = { ...withoutUndefined(wanted), host, peerId, retrySecret, space };
  const { listeners, natsServers, ports, onlyRole, parity } = await client.check(machine);
  if (parity !== wanted.parity)
    throw invalidConfig(
      '--parity and --no-parity need nodes of this release. Upgrade them, or omit the option.',
    );
  await requireFreeListeners(listeners);
  const untested = await requireOpenPorts(client, machine, ports);
  await requireNats(natsServers);
  await setup.begin();
  await replaceFile(keyFile, nodeKeyPem, PRIVATE_MODE);
  const reply = await client.join(machine);
  const { isRecovered = false } = reply;
  const placement = withoutUndefined({ weight: wanted.weight, domain: wanted.domain });
  const activation = { ...placement, ...(wanted.parity === false && { declinesParity: true }) };
  await setup.write({
    id: reply.node,
    files: new Map(reply.files.map(({ name, content }) => [name, Buffer.from(content, 'base64')])),
    cluster: { v: 1, ...reply.cluster },
    joining: { nodeKeyPem, activation: onlyRole === 'gateway' || isRecovered ? undefined : activation },
    ...(isRecovered && { recovery: requestForEmptyDirectory(clock.nowMs()) }),
  });
  const recovered = `node ${reply.node} had this address and has lost its data, which the other nodes now rebuild`;
  return [...(isRecovered ? [recovered] : []), ...reply.notices, ...untested];
}

/** Throws `invalid-config` if an interrupted run has written a node of another cluster than the token's. */
export async function requireSameCluster(setup: NodeSetup, { caSha256 }: JoinToken): Promise<void> {
  if (fingerprintOf(await readFile(setup.path(NODE_FILES.ca))) === caSha256) return;
  throw invalidConfig(
    `${setup.plan.configDirectory} holds a node of another cluster than the token's. Use other directories, with --config-dir and --data-dir.`,
  );
}

/** Without this check, a firewall would leave the new node waiting with a used token. */
async function requireNats(servers: readonly Endpoint[]): Promise<void> {
  const runtime = { clock: systemClock, random: systemRandom };
  const results = await Promise.all(
    servers.map((server) => probePort({ ...server, protocol: 'tcp' }, runtime)),
  );
  if (servers.length === 0 || results.some(({ kind }) => kind === 'open')) return;
  throw new PredastoreError(
    'peer-unreachable',
    `this machine reaches no NATS server of the cluster (${servers.map(joinHostPort).join(', ')}). Allow that TCP port in the firewall, then repeat the command.`,
  );
}
