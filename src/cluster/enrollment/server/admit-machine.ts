// Answers the request of a machine that wants to join: verifies its token, validates its address, allocates
// its node id, and returns its files.
//
// Invariants:
//   1. Every check comes before the token is used up, so a refused request leaves the token usable. After a
//      later failure the same machine can repeat its request.
//   2. The new node enters the cluster record and the ring only when it starts, so a machine that never
//      starts does not count as a node that is down.

import { timingSafeEqual } from 'node:crypto';
import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { listenAddressesOf } from '../../free-addresses.ts';
import { checkAddition, checkUnattendedAddition, type Addition } from '../../layout/added-space.ts';
import { withoutUndefined } from '../../../contracts/config/schema.ts';
import { isLoopback } from '../../../base/core/ip-range.ts';
import { withAutomaticMembers } from '../../members/member-plan.ts';
import { natsNodes, nodeOf, storageNodes, type Config } from '../../../contracts/config/config.ts';
import {
  nodeConfigText,
  parseNodeConfig,
  type OwnNode,
  type SharedSettings,
} from '../../../contracts/config/node-config-file.ts';
import type { ClusterRecord } from '../../../contracts/cluster-record.ts';
import type { JoinTokensRecord } from '../../../contracts/join-tokens.ts';
import { present } from '../../../base/core/assert.ts';
import { isPredastoreError } from '../../../base/core/errors.ts';
import { nodeId } from '../../../base/core/ids.ts';
import { predastoreVersion } from '../../../base/platform/version.ts';
import { NODE_FILES } from '../installed-node.ts';
import {
  sha256Of,
  type CheckReply,
  type JoinReply,
  type JoinRequest,
  type ProbeReply,
} from '../join-protocol.ts';
import { digestOf } from '../tokens/join-token.ts';
import { claimsOf, CREATE_ANOTHER, withClaim, type ClusterFacts } from '../tokens/token-rules.ts';
import type { EnrollmentParts } from './enrollment-parts.ts';
import { collectNodeFiles, encodedFile } from './node-files.ts';
import { portPlanOf, probeMachine } from './port-tests.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';

/** `sender` is the address that the request came from. */
export async function admitMachine(
  parts: EnrollmentParts,
  tokenId: string,
  request: JoinRequest,
  sender: string | undefined,
): Promise<CheckReply | ProbeReply | JoinReply> {
  const { layout, tokens, logger } = parts;
  requireSecret(parts, tokenId, request.secret);
  requireRelease(parts, request);
  const cluster = await layout.change((record) => record);
  const { host, peerId } = request;
  const recoveredNode = recoveredNodeOf(parts, request);
  const applicant = { tokenId, host, peerId, retryDigest: sha256Of(request.retrySecret), recoveredNode };
  const claim = (record: JoinTokensRecord): JoinTokensRecord =>
    withClaim(record, applicant, factsOf(parts, cluster));
  const idIn = (record: JoinTokensRecord): number => {
    const claims = record.tokens.filter(({ id }) => id === tokenId).flatMap(claimsOf);
    const own = claims.find(({ retryDigest }) => retryDigest === applicant.retryDigest);
    return present(own, 'the claim of the machine').node;
  };
  const draft = ownNodeOf(parts, request, { clusterId: cluster.id, id: idIn(claim(await tokens.read())) });
  if (recoveredNode === undefined) requireUsableAddress(layout.config, draft);
  else await requireDown(parts, recoveredNode);
  if (request.step === 'probe') return probeMachine(parts, draft, sender);
  const { shared, files } = await collectNodeFiles(parts, draft.shardPort !== undefined);
  const config = validated(shared, draft);
  const place = recoveredNode === undefined ? placeOf(layout.config, draft, request) : undefined;
  // Only containers send `recovers`.
  const recordChoice = await (request.recovers === true
    ? checkUnattendedAddition(parts, place)
    : checkAddition(parts, { place, parity: request.parity, startsLater: true }));
  if (request.step === 'check') {
    const natsServers = natsNodes(layout.config).map(({ natsServer }) => ({
      host: natsServer.host,
      port: natsServer.port,
    }));
    const listeners = listenAddressesOf({ config, node: nodeOf(config, draft.id) });
    const confirmed = withoutUndefined({ onlyRole: request.onlyRole, parity: request.parity });
    return { listeners, natsServers, ports: await portPlanOf(parts, draft), ...confirmed };
  }
  const node = nodeId(idIn(await tokens.change(claim)));
  const ofParity = await recordChoice();
  const current = await layout.change(withAutomaticMembers);
  logger.info('a machine has used a join token and receives the keys', { tokenId, member: node, host });
  // Weight and domain go into the ring. In the file they would become outdated by `predastore node set`.
  const own = { ...draft, id: node, weight: undefined, domain: undefined };
  const configFile = encodedFile(NODE_FILES.config, nodeConfigText(shared.settings, own));
  const notices = [...noticesOf(parts), ...(ofParity === undefined ? [] : [ofParity])];
  const reply = { node, files: [...files, configFile], cluster: current, notices };
  return { ...reply, ...(recoveredNode !== undefined && { isRecovered: true }) };
}

/** A gateway adds no space, and a further node on the only machine may share its disks. */
function placeOf(
  config: Config,
  { id, host, domain, shardPort }: OwnNode,
  { space }: JoinRequest,
): Addition['place'] {
  if (shardPort === undefined || storageNodes(config).every((node) => node.host === host)) return undefined;
  return { id: nodeId(id), host, domain, space };
}

/** The storage node at the address of the machine, if the machine asks to take its place. */
function recoveredNodeOf({ layout }: EnrollmentParts, request: JoinRequest): number | undefined {
  if (request.recovers !== true) return undefined;
  const { host, shardPort = layout.node.storage?.port } = request;
  return layout.config.nodes.find(({ storage }) => storage?.host === host && storage.port === shardPort)?.id;
}

async function requireDown({ statusOf }: EnrollmentParts, node: number): Promise<void> {
  if ((await statusOf(nodeId(node))) === undefined) return;
  throw invalidRequest(
    `node ${node} is running at this address, so no machine can take its place. Stop it first, or choose another address.`,
  );
}

/** Uses only the local view, so that a request without the secret costs the cluster nothing. */
function requireSecret({ tokens, tokenKey }: EnrollmentParts, tokenId: string, secret: string): void {
  const stored = tokens.peek().tokens.find(({ id }) => id === tokenId);
  const digestBytes = (digest: string): Buffer => Buffer.from(sha256Of(digest));
  const isValid =
    stored !== undefined &&
    timingSafeEqual(digestBytes(digestOf({ ...stored, secret }, tokenKey)), digestBytes(stored.digest));
  if (!isValid) throw invalidRequest(`the secret of the token is wrong. ${CREATE_ANOTHER}`);
}

/** The node of an earlier release would use up the token, and then refuse the metadata. */
function requireRelease({ members }: EnrollmentParts, { clusterVersion = 0 }: JoinRequest): void {
  if (clusterVersion >= members.clusterVersion) return;
  throw invalidRequest(
    `this machine has an earlier release than the cluster. Install ${predastoreVersion()}, then repeat the command.`,
  );
}

function factsOf(
  { layout, members, time }: EnrollmentParts,
  { machines, removed }: ClusterRecord,
): ClusterFacts {
  const registered = members.list();
  const nodes = [...machines, ...registered, ...layout.file.nodes, ...(members.ring?.record.nodes ?? [])];
  return {
    nowMs: time.latestMs(),
    knownIds: [...nodes.map(({ id }) => id), ...removed],
    hasStarted: ({ node, peerId }) =>
      removed.some((id) => id === node) ||
      machines.some(({ id, shardPort }) => id === node && shardPort === undefined) ||
      registered.some((member) => member.peerId === peerId),
  };
}

/** The ports default to those of this node. With `[s3] enabled = false`, S3 has to be asked for. */
function ownNodeOf(
  { layout }: EnrollmentParts,
  { host, s3Port, shardPort, domain, weight, onlyRole }: JoinRequest,
  identity: Pick<OwnNode, 'clusterId' | 'id'>,
): OwnNode {
  const { storage, gateway } = layout.node;
  const servesS3 =
    onlyRole === undefined ? layout.file.s3Enabled || s3Port !== undefined : onlyRole === 'gateway';
  const own = {
    s3Port: present(gateway, 'the endpoint that received the request').port,
    shardPort: present(storage, 'the shard address of this node').port,
  };
  return {
    ...identity,
    ...{ host, domain, weight },
    s3Port: servesS3 ? (s3Port ?? own.s3Port) : undefined,
    shardPort: onlyRole === 'gateway' ? undefined : (shardPort ?? own.shardPort),
  };
}

function requireUsableAddress({ nodes }: Config, { host, shardPort, s3Port }: OwnNode): void {
  const unreachable = nodes.find((node) => isLoopback(node.host) !== isLoopback(host));
  if (unreachable !== undefined) {
    throw invalidRequest(
      isLoopback(host)
        ? `node ${unreachable.id} at ${unreachable.host} cannot reach the loopback address ${host}. Pass a network address with --address.`
        : `node ${unreachable.id} has the loopback address ${unreachable.host}, which other machines cannot reach. Give the nodes network addresses first.`,
    );
  }
  for (const { id, storage, gateway } of nodes) {
    const isShardAddress = storage?.host === host && storage.port === shardPort;
    const isS3Address = gateway?.host === host && gateway.port === s3Port;
    const taken = isShardAddress ? storage : isS3Address && gateway;
    if (taken === false) continue;
    const address = joinHostPort(taken);
    const remedy = `Choose another --address or other ports, or remove node ${id} first if this machine replaces it`;
    throw invalidRequest(`${address} belongs to node ${id}. ${remedy}.`);
  }
}

function validated({ settings, files }: SharedSettings, node: OwnNode): Config {
  try {
    return parseNodeConfig(nodeConfigText(settings, node), 'the configuration of the new node', files);
  } catch (error) {
    throw isPredastoreError(error) ? invalidRequest(error.message) : error;
  }
}

function noticesOf({ settings, layout }: EnrollmentParts): readonly string[] {
  if (settings.tls === undefined) return [];
  return [
    `node ${layout.self} serves a certificate of its own, which is not copied. This node serves one from the cluster CA until you set PREDASTORE_TLS_CERT and PREDASTORE_TLS_KEY in its environment file.`,
  ];
}
