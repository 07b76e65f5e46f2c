// Handles the admin operations on join tokens, and refuses to create a token that no machine could use.

import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { withFixedErasure } from '../../layout/machines.ts';
import { isLoopback } from '../../../base/core/ip-range.ts';
import { isWildcard } from '../../../contracts/config/address.ts';
import { storageNodes, type Config } from '../../../contracts/config/config.ts';
import { JOIN_ENDPOINTS_MAX, type StoredJoinToken } from '../../../contracts/join-tokens.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { fingerprintOf } from '../join-protocol.ts';
import { type Endpoint } from '../tokens/join-token.ts';
import {
  claimsOf,
  stateOf,
  timeText,
  withoutOldTokens,
  withRevoked,
  withToken,
} from '../tokens/token-rules.ts';
import type { EnrollmentParts } from './enrollment-parts.ts';
import { collectNodeFiles } from './node-files.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';

type TokenReport = ReplyOf<'AdminJoinTokens'>['tokens'][number];

export async function createToken(
  parts: EnrollmentParts,
  { id, digest, expires_ms: expiresMs, ca_sha256: caSha256, uses = 1 }: RequestOf<'AdminCreateJoinToken'>,
): Promise<ReplyOf<'AdminCreateJoinToken'>> {
  const { layout, tokens, time, logger } = parts;
  const endpoints = joinEndpointsOf(layout.config, layout.self);
  await collectNodeFiles(parts);
  if (caSha256 !== fingerprintOf(parts.authority.pem))
    throw invalidRequest(
      'this command has another cluster key than the nodes. Pass theirs with --cluster-key-file.',
    );
  // A joining node needs the cluster record, and a ring and a code that do not depend on a file.
  await layout.change(withFixedErasure);
  const token = { id, digest, expiresMs, ...(uses > 1 && { uses }) };
  await tokens.change((record) =>
    withToken(record, { ...token, createdMs: time.latestMs() }, time.earliestMs()),
  );
  logger.info('a join token was created', { tokenId: id, uses, expires: timeText(expiresMs) });
  return { endpoints };
}

export async function listTokens({ tokens, time }: EnrollmentParts): Promise<ReplyOf<'AdminJoinTokens'>> {
  const nowMs = time.latestMs();
  return { tokens: withoutOldTokens(await tokens.read(), nowMs).tokens.map((one) => reportOf(one, nowMs)) };
}

export async function revokeToken(
  { tokens, time, logger }: EnrollmentParts,
  { id }: RequestOf<'AdminRevokeJoinToken'>,
): Promise<ReplyOf<'AdminRevokeJoinToken'>> {
  const record = await tokens.change((before) => withRevoked(before, id, time.latestMs()));
  const token = record.tokens.find((one) => one.id === id);
  if (token === undefined) return {};
  logger.info('a join token was revoked', { tokenId: id });
  return { token: reportOf(token, time.latestMs()) };
}

/** The endpoint of this node first, because it is known to be up and to support tokens. */
function joinEndpointsOf({ nodes, s3, hostEntries, file }: Config, self: NodeId): Endpoint[] {
  const manually = 'or add the machine with a configuration file and `predastore node add`';
  if (hostEntries) {
    const remedy = 'Add a [[host]] entry to the file of every machine, and run `predastore node add`';
    throw invalidRequest(
      `${file} has [[host]] entries, and such a cluster issues no join tokens. ${remedy}.`,
    );
  }
  if (!s3.tls)
    throw invalidRequest(
      `joining sends the keys, but [s3] tls is false in ${file}. Enable TLS, ${manually}.`,
    );
  // A gateway without storage cannot check a token.
  const serving = storageNodes({ nodes }).filter(({ gateway }) => gateway !== undefined);
  if (serving.length === 0)
    throw invalidRequest(
      `a machine joins through the S3 port of a storage node, and none has one. Set s3 = true in the [[storage]] entry of one node and restart it; you can undo that after the join.`,
    );
  const ordered = [...serving.filter(({ id }) => id === self), ...serving.filter(({ id }) => id !== self)];
  const endpoints = ordered.flatMap(({ host, gateway }) => {
    if (gateway === undefined || (isLoopback(gateway.host) && !isLoopback(host))) return [];
    return [{ host: isWildcard(gateway.host) ? host : gateway.host, port: gateway.port }];
  });
  const distinct = new Map(endpoints.map((endpoint) => [joinHostPort(endpoint), endpoint]));
  if (distinct.size > 0) return [...distinct.values()].slice(0, JOIN_ENDPOINTS_MAX);
  throw invalidRequest(
    `no S3 endpoint listens on an address that other machines reach. Change [s3] host, ${manually}.`,
  );
}

function reportOf(token: StoredJoinToken, nowMs: number): TokenReport {
  const { id, createdMs, expiresMs, claim, uses } = token;
  const times = { created: timeText(createdMs), expires: timeText(expiresMs) };
  return {
    id,
    state: stateOf(token, nowMs),
    ...times,
    ...(claim && { node: claim.node, address: claim.host }),
    ...(uses !== undefined && { uses, nodes: claimsOf(token).map(({ node }) => node) }),
  };
}
