// Gives the nodes of one machine a common failure domain, unless they have one. Nodes with the same host
// address are on one machine.

import type { RingMember } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';

const DOMAIN_CHARACTERS_MAX = 255;

/**
 * A node that is alone on its machine needs no domain: it is its own. Neither do the nodes of a cluster that
 * has one machine, because there is nothing to spread shards over.
 */
export function withMachineDomains(
  nodes: readonly RingMember[],
  hosts: readonly { readonly id: NodeId; readonly host: string }[],
): readonly RingMember[] {
  const hostOf = new Map(hosts.map(({ id, host }) => [id, host]));
  return nodes.map((node) => {
    const host = hostOf.get(node.id);
    if (node.domain !== undefined || host === undefined) return node;
    const neighbours = nodes.filter(({ id }) => hostOf.get(id) === host);
    const named = neighbours.find(({ domain }) => domain !== undefined)?.domain;
    if (named !== undefined) return { ...node, domain: named };
    if (neighbours.length === 1 || neighbours.length === nodes.length) return node;
    return { ...node, domain: `host:${host}`.slice(0, DOMAIN_CHARACTERS_MAX) };
  });
}
