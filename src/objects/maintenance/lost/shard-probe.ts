// Asks the nodes for the shards of blobs, and decides which blobs cannot be read.
//
// Invariant: a blob is lost only on the evidence of the nodes that should hold its shards. A shard counts as
// gone if its node has left the cluster, or says with all disks readable that it is absent or corrupt, and if
// no other node reports a copy. A lost blob still waits for every node that could not say whether it has one.

import type { BlobRecord } from '../../../contracts/records.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import { errorCodeOf, isPredastoreError } from '../../../base/core/errors.ts';
import type { NodeId, WriteId } from '../../../base/core/ids.ts';
import { FRAGMENT_BODY_BYTES } from '../../../base/core/limits.ts';
import { shapeOf, shardBytes } from '../../../storage/placement/stripes.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import type { ShardClient } from '../../../storage/shards/shard-client.ts';
import { presenceOf, presencesOf, type ShardPresence } from '../../../storage/shards/shard-presence.ts';

export interface ProbeParts {
  readonly shards: ShardClient;
  /** The nodes of the cluster, whether they run or not. Any other node has left permanently. */
  readonly members: ReadonlySet<NodeId>;
  /** Writes with a shard that repair could not replace. Their shards are read, not only looked up. */
  readonly damaged: ReadonlySet<string>;
  /** This node is not asked. It may serve shards although it no longer answers on NATS. */
  readonly withoutNode?: number | undefined;
}

export interface BlobFault {
  /** `partly-lost`: a data shard is left, or the shards are corrupt only in places. */
  readonly kind: 'lost' | 'partly-lost' | 'unavailable';
  /** The nodes that may hold missing shards. */
  readonly waitingFor: readonly NodeId[];
}

interface Shard {
  readonly writeId: WriteId;
  readonly index: number;
  readonly bytes: number;
  node: NodeId;
  presence: ShardPresence;
  /** The nodes that could not say whether they have a copy. */
  readonly mayBeOn: NodeId[];
}

/** The blobs that are readable have no entry. */
export async function probeBlobs(
  parts: ProbeParts,
  blobs: readonly BlobRecord[],
): Promise<ReadonlyMap<BlobRecord, BlobFault>> {
  const probed = blobs.map((blob) => ({ blob, shards: shardsOf(blob) }));
  await askHolders(
    parts,
    probed.flatMap(({ shards }) => shards),
  );
  const suspects = probed.filter(
    ({ blob, shards }) => spareOf(blob, shards, isStored) < 0 || parts.damaged.has(blob.write),
  );
  await findCopies(
    parts,
    suspects.flatMap(({ shards }) => shards.filter((shard) => !isStored(shard))),
  );
  const faults = new Map<BlobRecord, BlobFault>();
  await inParallel(suspects, async ({ blob, shards }) => {
    const fault = await faultOf(parts, blob, shards);
    if (fault !== undefined) faults.set(blob, fault);
  });
  return faults;
}

/** Empty shards are never stored. */
function shardsOf(blob: BlobRecord): readonly Shard[] {
  return blob.nodes.flatMap((node, index) => {
    const bytes = shardBytes(shapeOf(blob), index);
    return bytes === 0 ? [] : { writeId: blob.write, index, bytes, node, presence: 'absent', mayBeOn: [] };
  });
}

function isStored({ presence }: Shard): boolean {
  return presence === 'stored';
}

/** How many more shards the blob can lose; negative if it has lost too many. */
function spareOf(blob: BlobRecord, shards: readonly Shard[], isUsable: (shard: Shard) => boolean): number {
  return blob.m - shards.filter((shard) => !isUsable(shard)).length;
}

function ask(parts: ProbeParts, node: NodeId, shards: readonly Shard[]): Promise<readonly ShardPresence[]> {
  if (node === parts.withoutNode) return Promise.resolve(shards.map(() => 'unknown'));
  return presencesOf(parts.shards, node, shards);
}

async function askHolders(parts: ProbeParts, shards: readonly Shard[]): Promise<void> {
  await inParallel(parts.members, async (node) => {
    const own = shards.filter((shard) => shard.node === node);
    const presences = own.length === 0 ? [] : await ask(parts, node, own);
    for (const [at, shard] of own.entries()) shard.presence = presences[at] ?? 'unknown';
  });
}

/** After an interrupted move or a restore, a shard may be on another node than its record says. */
async function findCopies(parts: ProbeParts, shards: readonly Shard[]): Promise<void> {
  if (shards.length === 0) return;
  await inParallel(parts.members, async (node) => {
    const presences = await ask(parts, node, shards);
    for (const [at, shard] of shards.entries()) {
      if (presences[at] === 'stored') Object.assign(shard, { node, presence: 'stored' });
      if (presences[at] === 'unknown') shard.mayBeOn.push(node);
    }
  });
}

async function faultOf(
  parts: ProbeParts,
  blob: BlobRecord,
  shards: readonly Shard[],
): Promise<BlobFault | undefined> {
  const mayBeStored = (shard: Shard): boolean => isStored(shard) || shard.presence === 'unknown';
  // The answer for a batch takes several requests, between which a disk may have left or returned.
  if (spareOf(blob, shards, mayBeStored) < 0)
    for (const shard of shards.filter((one) => !mayBeStored(one) && parts.members.has(one.node)))
      shard.presence = await presenceOf(parts.shards, shard.node, shard);
  const waitingFor = shards.flatMap((shard) => (isStored(shard) ? [] : shard.mayBeOn));
  if (spareOf(blob, shards, ({ presence }) => presence !== 'absent') < 0) {
    const hasData = shards.some((shard) => shard.index < blob.k && isStored(shard));
    return { kind: hasData ? 'partly-lost' : 'lost', waitingFor };
  }
  const isDamaged = parts.damaged.has(blob.write) || shards.some(({ presence }) => presence === 'damaged');
  const columns = { start: 0, end: shardBytes(shapeOf(blob), 0) };
  const lacksMoreThan = async (spare: number): Promise<boolean> =>
    isDamaged && (await hasCorruptColumns(parts, { spare, shards }, columns));
  if (await lacksMoreThan(blob.m)) return { kind: 'partly-lost', waitingFor };
  const unknown = shards.filter(({ presence }) => presence === 'unknown');
  const hasEnough =
    spareOf(blob, shards, ({ presence }) => presence === 'stored' || presence === 'damaged') >= 0;
  // A corrupt fragment may need the shard of a node that does not answer.
  if (hasEnough && (unknown.length === 0 || !(await lacksMoreThan(blob.m - unknown.length))))
    return undefined;
  return { kind: 'unavailable', waitingFor: [...new Set(unknown.map(({ node }) => node))] };
}

/**
 * Whether more than `spare` shards are absent or corrupt in the same fragment of this range. Shards that are
 * corrupt in different places can stand in for each other, so a range that fails is halved.
 */
async function hasCorruptColumns(
  parts: ProbeParts,
  { spare, shards }: { readonly spare: number; readonly shards: readonly Shard[] },
  { start, end }: ByteRange,
): Promise<boolean> {
  const failing: Shard[] = [];
  for (const shard of shards) {
    const own = { start, end: Math.min(end, shard.bytes) };
    if (own.end <= start || shard.presence === 'unknown') continue;
    if (shard.presence === 'absent' || (await isCorrupt(parts.shards, shard, own))) failing.push(shard);
  }
  if (failing.length <= spare) return false;
  const fragments = Math.ceil((end - start) / FRAGMENT_BODY_BYTES);
  if (fragments === 1) return true;
  const middle = start + Math.ceil(fragments / 2) * FRAGMENT_BODY_BYTES;
  const rest = { spare, shards: failing };
  return (
    (await hasCorruptColumns(parts, rest, { start, end: middle })) ||
    hasCorruptColumns(parts, rest, { start: middle, end })
  );
}

/** Any other failure, such as a timeout, says nothing about the shard. */
async function isCorrupt(client: ShardClient, shard: Shard, range: ByteRange): Promise<boolean> {
  try {
    const outcome = await client.get(shard.node, shard, range);
    if (outcome.kind === 'absent') return false;
    let left = range.end - range.start;
    for await (const chunk of outcome.download.bytes) left -= chunk.length;
    return left > 0;
  } catch (error) {
    if (!isPredastoreError(error)) throw error;
    return errorCodeOf(error) === 'shard-corrupt';
  }
}
