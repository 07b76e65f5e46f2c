// Reads and writes `moved-peers.json`, in which `predastore node set-addresses` tells a node where its peers
// are. A peer announces its address through the metadata, which has no quorum after most machines have moved.
//
// Invariants:
//   1. An entry only says where to connect. It never enters the cluster record, and the peer must still prove
//      its keys there.
//   2. An entry ends when the peer announces any new address, or starts again at its old one. So a mistaken
//      one does not last, nor one of a move that was given up under a release that ignores this file.

import { readFileSync, statSync } from 'node:fs';
import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { invalidConfig, messageOf, systemCodeOf } from '../../base/core/errors.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { NodeRecord } from '../../contracts/records.ts';
import { checked, count, fields, is, list, text, type TypeOf } from '../../contracts/stored-fields.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';

type Place = Pick<DataDirectory, 'path'>;

/** `from` is the address that the cluster record had when the entry was written. */
const peerFields = fields({ id: count, from: text, to: text }, {});
const fileFields = fields({ v: is((value) => value === 1), peers: list(peerFields) }, {});

export type MovedPeer = TypeOf<typeof peerFields>;

/** The last start of each member, as far as this node knows it now. */
export interface Starts {
  readonly members: readonly NodeRecord[];
  readonly nowMs: number;
}

function fileIn({ path }: Place): string {
  return join(path, 'moved-peers.json');
}

/** Throws `invalid-config` if the file exists and cannot be used. */
export function readMovedPeers(directory: Place): readonly MovedPeer[] {
  const file = fileIn(directory);
  try {
    return checked(fileFields, JSON.parse(readFileSync(file, 'utf8')), 'its content').peers;
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCodeOf(error) ?? '')) return [];
    const remedy = 'Delete it, and repeat `predastore node set-addresses`';
    throw invalidConfig(`${file} cannot be read: ${messageOf(error)}. ${remedy}.`, error);
  }
}

/** Root writes the file for the owner of the directory. */
export async function writeMovedPeers(directory: Place, peers: readonly MovedPeer[]): Promise<void> {
  if (peers.length === 0) return rm(fileIn(directory), { force: true });
  const owner = process.getuid?.() === 0 ? await stat(directory.path) : undefined;
  await replaceFile(fileIn(directory), `${JSON.stringify({ v: 1, peers })}\n`, PRIVATE_MODE, owner);
}

/** The peers that have not announced a new address yet. */
export function unannounced(peers: readonly MovedPeer[], { machines }: ClusterRecord): readonly MovedPeer[] {
  return peers.filter((peer) => machines.some(({ id, host }) => id === peer.id && host === peer.from));
}

/** The peers that have not started at their old address since the file was written. */
export function notRestarted(
  peers: readonly MovedPeer[],
  directory: Place,
  starts: Starts,
): readonly MovedPeer[] {
  if (peers.length === 0) return peers;
  const writtenMs = statSync(fileIn(directory), { throwIfNoEntry: false })?.mtimeMs ?? Infinity;
  // A start in the future was dated by a wrong clock, and proves nothing.
  const later = starts.members.filter(
    ({ startedAt }) => isoTimeMs(startedAt) > writtenMs && isoTimeMs(startedAt) <= starts.nowMs,
  );
  return peers.filter((peer) => !later.some(({ id, host }) => id === peer.id && host === peer.from));
}

/** Removes the entries that have ended. They would apply again if a peer returned to its old address. */
export async function dropEndedPeers(directory: Place, record: ClusterRecord, starts: Starts): Promise<void> {
  const peers = readMovedPeers(directory);
  const kept = notRestarted(unannounced(peers, record), directory, starts);
  if (kept.length < peers.length) await writeMovedPeers(directory, kept);
}

/** The record with the addresses at which this node looks for its peers. It must not be stored. */
export function withMovedPeers(record: ClusterRecord, peers: readonly MovedPeer[]): ClusterRecord {
  const hosts = new Map(unannounced(peers, record).map(({ id, to }) => [id, to]));
  const machines = record.machines.map((machine) => {
    const host = hosts.get(machine.id);
    return host === undefined ? machine : { ...machine, host, seeded: false };
  });
  return { ...record, machines };
}
