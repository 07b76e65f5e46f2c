// Computes how much fits into unequal failure domains, nodes and file systems if every blob is spread as well
// as they allow, and which nodes new blobs must prefer or avoid so that this much does fit.
//
// The places form a tree. Each holds between `least` and `most` shards of every blob. Amounts are given as a
// depth: the sum of one shard's length over all blobs. A depth of D stores K * D bytes of objects.

import { sumOf } from '../../base/core/amounts.ts';
import { byDomainTurn, evenShares, type Share } from './spread.ts';
import type { NodeId } from '../../base/core/ids.ts';

/** A place that could take an optional shard of this fraction of all blobs must get one of each. */
const PREFERRED_FRACTION_MIN = 0.98;
/** A place with less than this fraction of the average room keeps it for the end. */
const AVOIDED_FRACTION_MAX = 1 / 8;
const RANK = { preferred: 0, neutral: 1, avoided: 2, unable: 3 };

export interface FileSystemSpace {
  /** Its directories that take shards. */
  readonly disks: number;
  /** Infinity if it is unknown. */
  readonly bytes: number;
}

export interface NodeSpace {
  readonly id: NodeId;
  readonly domain?: string | undefined;
  readonly fileSystems: readonly FileSystemSpace[];
}

interface Place extends Share {
  /** Only a file system has bytes of its own. */
  readonly bytes?: number;
  readonly parts: readonly Place[];
  readonly node?: NodeSpace;
}

interface Standing {
  readonly id: NodeId;
  readonly domain: string;
  readonly rank: number;
  readonly domainRank: number;
  readonly shardBytesMax: number;
}

export class ProtectedSpace {
  /** Infinity if too little is known to limit it. */
  readonly depthBytes: number;
  readonly #width: number;
  readonly #standings: ReadonlyMap<NodeId, Standing>;

  /** `width` is K + M. */
  constructor(nodes: readonly NodeSpace[], width: number) {
    const root = treeOf(nodes, width);
    this.depthBytes = nodes.length === 0 ? 0 : greatestDepth(root);
    this.#width = width;
    const standings = standingsOf(
      root.parts,
      Math.min(Math.max(1, this.depthBytes), Number.MAX_SAFE_INTEGER),
    );
    this.#standings = new Map(standings.map((one) => [one.id, one]));
  }

  /** Corrects an order of the ring for the room of the nodes. It stays spread over the domains. */
  steer(order: readonly NodeId[], shardBytes: number): readonly NodeId[] {
    const nodes = order.flatMap((id) => {
      const standing = this.#standings.get(id);
      if (standing === undefined || standing.shardBytesMax >= shardBytes) return standing ?? [];
      return { ...standing, rank: RANK.unable };
    });
    if (nodes.length < order.length) return order;
    const rankInTurn = ({ rank, domainRank }: Standing): number => (rank === RANK.unable ? rank : domainRank);
    const steered = byDomainTurn(
      nodes.toSorted((a, b) => a.rank - b.rank),
      (a, b) => rankInTurn(a) - rankInTurn(b) || order.indexOf(a.id) - order.indexOf(b.id),
    );
    if (order.length < this.#width) return steered;
    // The ring still decides which of the chosen nodes hold data shards, so reads stay spread.
    const chosen = steered.slice(0, this.#width);
    return [...byDomainTurn(nodes.filter(({ id }) => chosen.includes(id))), ...steered.slice(this.#width)];
  }
}

/** Whether one more blob fits. Unlike a depth, a shard cannot be divided between file systems. */
export function takesBlob(nodes: readonly NodeSpace[], width: number, shardBytes: number): boolean {
  const inShards = nodes.map((node) => ({
    ...node,
    fileSystems: node.fileSystems.map(({ disks, bytes }) => ({
      disks,
      bytes: Math.floor(bytes / shardBytes),
    })),
  }));
  return reaches(treeOf(inShards, width), 1);
}

export function bytesOf({ fileSystems }: NodeSpace): number {
  return sumOf(fileSystems, ({ bytes }) => bytes);
}

export function disksOf({ fileSystems }: Pick<NodeSpace, 'fileSystems'>): number {
  return sumOf(fileSystems, ({ disks }) => disks);
}

function treeOf(nodes: readonly NodeSpace[], width: number): Place {
  return { least: width, most: width, parts: domainsOf(nodes, width) };
}

/** Shards are spread over the nodes first. Those that only some nodes take are spread over the domains. */
function domainsOf(nodes: readonly NodeSpace[], width: number): readonly Place[] {
  const byDomain = new Map<string | NodeId, Place[]>();
  for (const [node, share] of evenShares(nodes, disksOf, width)) {
    const parts = evenShares(node.fileSystems, ({ disks }) => disks, share.most).map(
      ([{ bytes }, { least, most }]) => ({ least, most, bytes, parts: [] }),
    );
    const name = node.domain ?? node.id;
    byDomain.set(name, [...(byDomain.get(name) ?? []), { node, parts, ...share }]);
  }
  const domains = [...byDomain.values()];
  const fixed = (parts: readonly Place[]): number => sumOf(parts, ({ least }) => least);
  const optional = (parts: readonly Place[]): number => sumOf(parts, ({ least, most }) => most - least);
  return evenShares(domains, optional, width - sumOf(domains, fixed)).map(([parts, { least, most }]) => ({
    least: fixed(parts) + least,
    most: fixed(parts) + most,
    parts,
  }));
}

/** The bytes that a place can take of blobs with this depth. */
function intakeOf({ most, bytes, parts }: Place, depth: number): number {
  return Math.min(most * depth, bytes ?? sumOf(parts, (part) => intakeOf(part, depth)));
}

function reaches(place: Place, depth: number): boolean {
  return intakeOf(place, depth) >= place.least * depth && place.parts.every((part) => reaches(part, depth));
}

function greatestDepth(root: Place): number {
  if (reaches(root, 2 ** 53)) return Infinity;
  let depth = 0;
  for (let step = 2 ** 52; step >= 1; step /= 2) if (reaches(root, depth + step)) depth += step;
  return depth;
}

function standingsOf(domains: readonly Place[], depth: number): readonly Standing[] {
  const rankOfDomain = ranking(domains, depth);
  return domains.flatMap((domain, at) => {
    const rankOfNode = ranking(domain.parts, depth);
    return domain.parts.flatMap((place) => {
      if (place.node === undefined) return [];
      return {
        id: place.node.id,
        domain: String(at),
        rank: rankOfNode(place),
        domainRank: rankOfDomain(domain),
        shardBytesMax: Math.max(...place.node.fileSystems.map(({ bytes }) => bytes)),
      };
    });
  });
}

/** Ranks places by the fraction of the blobs of which they could take one shard more than they must. */
function ranking(places: readonly Place[], depth: number): (place: Place) => number {
  const fractionOf = (place: Place): number => intakeOf(place, depth) / depth - place.least;
  const average = sumOf(places, fractionOf) / places.length;
  return (place) => {
    const fraction = fractionOf(place);
    if (fraction <= 0) return RANK.unable;
    if (fraction >= PREFERRED_FRACTION_MIN) return RANK.preferred;
    return fraction < AVOIDED_FRACTION_MAX * average ? RANK.avoided : RANK.neutral;
  };
}
