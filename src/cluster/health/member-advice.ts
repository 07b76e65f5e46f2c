// Tells the operator what a silent node means for the metadata members, and names the command for it.

import { nodeList } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';

export function memberAdvice(nodes: readonly NodeObservation[]): readonly string[] {
  const members = [...new Set(nodes.flatMap(({ status }) => status?.metadata_members ?? []))];
  const silent = nodes.filter(({ status }) => status === undefined).map(({ id }) => id);
  const [first, second] = members;
  if (first === undefined || silent.length === 0) return [];
  if (second !== undefined) return silent.filter((id) => members.includes(id)).map(replacementOf);
  if (silent.includes(first)) return [];
  return [
    `Node ${first} is the only metadata member. If it restarts now, it may wait for ${nodeList(silent)}, or for "predastore node start-alone".`,
  ];
}

function replacementOf(id: number): string {
  return `Node ${id} is a metadata member. If it is permanently lost, replace its machine with "predastore node replace ${id} --force". "predastore metadata remove ${id} --force" takes only that role from it, and may need a spare node.`;
}
