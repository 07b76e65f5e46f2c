// Decides whose answers a starting node needs before it trusts the metadata stream, and words what it tells
// the operator meanwhile. All functions are pure. docs/internals/restored-nodes.md gives the reasons.

import type { NodeId } from '../../base/core/ids.ts';
import type { StoredData } from './peer-views.ts';

const RECOVER =
  'Stop every node, run "predastore recover --apply" on each, and start them (docs/guide/recovery.md)';

export interface KnownPeer {
  readonly id: NodeId;
  /** It runs one of the NATS servers. */
  readonly isMember: boolean;
  /** The node waits for it. Other peers are asked too, but may not exist. */
  readonly isAwaited: boolean;
}

export interface PeerReport extends KnownPeer {
  /** Undefined if the node did not answer. */
  readonly stored: StoredData | undefined;
}

export interface StartingNode {
  readonly isMember: boolean;
  /** Its data directory is the one that it last served from, and not a copy. */
  readonly isOriginal: boolean;
  /** Replicas of the metadata stream. */
  readonly replicas: number;
  /** Every running peer has had the time to connect. */
  readonly hasWaited: boolean;
}

/** Whether the answer of this peer alone is enough, if the stream has everything that the peer has. */
export function isSufficient({ isMember, stored }: PeerReport, replicas: number): boolean {
  return stored?.state === 'serving' && (replicas > 1 || isMember);
}

/**
 * The peers that the node still has to wait for, given that no peer that answered is ahead of the stream.
 * Undefined if it may serve.
 */
export function awaitedPeers(
  self: StartingNode,
  peers: readonly PeerReport[],
): readonly NodeId[] | undefined {
  const serving = peers.filter(({ stored }) => stored !== undefined && isServing(stored));
  if (serving.some(({ isMember }) => isMember || self.replicas > 1)) return undefined;
  const silent = peers
    .filter(({ isAwaited, stored }) => isAwaited && stored === undefined)
    .map(({ id }) => id);
  if (self.replicas > 1) return silent.length === 0 || hasOriginalMajority(self, peers) ? undefined : silent;
  return awaitedWithOneReplica(self, peers, silent, serving.length > 0);
}

function awaitedWithOneReplica(
  self: StartingNode,
  peers: readonly PeerReport[],
  silent: readonly NodeId[],
  hasServingPeer: boolean,
): readonly NodeId[] | undefined {
  // The only member may know peers that this node does not.
  const members = peers.filter(({ isMember, isAwaited }) => isMember && isAwaited).map(({ id }) => id);
  if (!self.isMember && members.length > 0) return members;
  if (silent.length > 0) return self.hasWaited && self.isOriginal && hasServingPeer ? undefined : silent;
  const mayHaveUnknownPeers = !self.isOriginal && peers.some(({ isAwaited }) => !isAwaited);
  return mayHaveUnknownPeers && !self.hasWaited ? [] : undefined;
}

/** Every acknowledged record is on a majority of the replicas, so a minority may be absent or restored. */
function hasOriginalMajority(self: StartingNode, peers: readonly PeerReport[]): boolean {
  const doubtful = peers.filter(({ isMember, stored }) => isMember && stored?.isOriginal !== true).length;
  return self.hasWaited && doubtful + (self.isMember && !self.isOriginal ? 1 : 0) < self.replicas / 2;
}

/**
 * Whether a node that is about to serve may serve a stream from a backup.
 *
 * After `recover` on any node, only a peer that serves proves the opposite. A stopped one proves nothing,
 * because a virtual machine that was rolled back passes for the original. Without `recover`, a directory that
 * is no original counts only after `start-alone`, because `chown -R` or a move has the same effect.
 */
export function mayBeOutdated(
  self: StartingNode & { readonly isAlone: boolean; readonly isRecovered?: boolean },
  peers: readonly PeerReport[],
): boolean {
  const answers = peers.flatMap(({ stored }) => stored ?? []);
  // A restore has marked the stream already, and knows more about what it lacks.
  if (answers.some(({ isRestoring, state }) => isRestoring === true && state === 'starting')) return false;
  const isServed = answers.some(isServing);
  const isRecovered = [self, ...answers].some((node) => node.isRecovered === true);
  if (isRecovered && !isServed) return true;
  const isCopy = self.isMember && self.isAlone && !self.isOriginal;
  if (awaitedPeers(self, peers) !== undefined)
    return isCopy || peers.some(({ isMember, stored }) => isMember && stored?.isOriginal === false);
  return isCopy && !isServed && !answers.some(({ isOriginal }) => isOriginal === true);
}

/**
 * Whether the data directory is a copy, and no peer shows that the stream is current all the same. External
 * NATS servers do not go back with a directory.
 */
export function isUnconfirmedCopy(
  self: { readonly isMember: boolean; readonly isCopy?: boolean },
  peers: readonly PeerReport[],
): boolean {
  const confirms = ({ stored }: PeerReport): boolean =>
    stored !== undefined && (isServing(stored) || stored.isOriginal === true);
  return self.isCopy === true && [self, ...peers].some(({ isMember }) => isMember) && !peers.some(confirms);
}

/** A node that reports no state serves without this check. */
function isServing({ state = 'serving' }: StoredData): boolean {
  return state === 'serving';
}

export function waitingText(ids: readonly NodeId[]): string {
  const [nodes, them] = ids.length === 1 ? ['node', 'it'] : ['nodes', 'them'];
  return (
    `waiting for ${nodes} ${ids.join(', ')}, which may have newer metadata. Start ${them}. ` +
    `To serve without ${them}, run "predastore node start-alone" on this machine`
  );
}

export function behindText(id: NodeId, lack: string): string {
  return `the metadata went back in time, and node ${id} has newer metadata (${lack}). ` + RECOVER;
}

export function diskAheadText(disk: number, lack: string): string {
  return (
    `the metadata went back in time, and disk ${disk} was written under newer metadata (${lack}). ${RECOVER}. ` +
    'To serve the old metadata instead, run "predastore node start-alone" on this machine'
  );
}
