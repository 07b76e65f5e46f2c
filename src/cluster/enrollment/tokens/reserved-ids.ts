// Refuses to start a node from a configuration file under an id that a token has allocated to another machine
// that has not started yet. Afterwards the member record protects the id.

import { invalidConfig } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import { claimsOf } from './token-rules.ts';

export async function requireUnreservedId(
  { joinTokens, members }: Pick<MetadataPlane, 'joinTokens' | 'members'>,
  id: NodeId,
  peerId: string,
): Promise<void> {
  if (members.ring?.record.nodes.some((node) => node.id === id) === true) return;
  if (members.list().some((member) => member.id === id)) return;
  const { tokens } = await joinTokens.read();
  const claim = tokens.flatMap(claimsOf).find(({ node }) => node === id);
  if (claim === undefined || claim.peerId === peerId) return;
  throw invalidConfig(
    `node id ${id} was given to the machine that joined from ${claim.host}. Give this node another id, or add it with \`predastore join\`.`,
  );
}
