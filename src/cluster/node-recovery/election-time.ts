// Says how long a recovery waits for the NATS servers to elect their leaders, before it advises the operator
// to give up their stores. That advice can lose changes, so slow disks must not cause it.

import type { Clock } from '../../base/platform/clock.ts';
import type { Files } from '../../base/platform/files.ts';
import { timeSync } from '../../base/platform/sync-time.ts';
import { probeWrite } from '../../storage/disks/disk-probe.ts';

/** Servers with fast disks make several attempts in this time. */
const ELECTION_MS = 30_000;
/** A server syncs each term and vote of each Raft group, and the files of each stream that it creates. */
const ELECTION_SYNCS = 100;

export function electionMsMax(reports: readonly { readonly syncMs?: number }[]): number {
  return ELECTION_MS + ELECTION_SYNCS * Math.max(0, ...reports.map(({ syncMs = 0 }) => syncMs));
}

/** 0 if the disk is full or read-only. */
export async function syncMsIn(
  directory: string,
  { files, clock }: { readonly files: Files; readonly clock: Clock },
): Promise<number> {
  let syncMs = 0;
  await probeWrite(files, directory, async (file) => {
    syncMs = Math.round(await timeSync(file, clock));
  });
  return syncMs;
}
