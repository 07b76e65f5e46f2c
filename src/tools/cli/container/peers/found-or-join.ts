// Decides whether a container with an empty volume creates the cluster or joins it, and waits until it can.
//
// Invariant: only the first peer creates a cluster, and only when every other peer has reported an empty
// volume. A peer that does not answer may hold the cluster, however long it stays silent.

import { messageOf, PredastoreError } from '../../../../base/core/errors.ts';
import { RepeatedNotice } from '../../../../base/platform/repeated-notice.ts';
import type { Runtime } from '../../../../base/platform/runtime.ts';
import { CommandError } from '../../command.ts';
import type { PeerGroup, PeerReport, PeerPoll } from './peer-poll.ts';

const ROUND_PAUSE_MS = 2_000;
const NOTICE_INTERVAL_MS = 30_000;
/** Peers join in the order of the list, so that their ids follow it, unless one takes longer than this. */
const TURN_WAIT_MS = 60_000;

export interface SetupActions {
  found(): Promise<void>;
  /** `hosts` answer, and may have a node. If it fails, it is called again. */
  join(hosts: readonly string[]): Promise<void>;
}

export async function foundOrJoin(
  { address, peers }: PeerGroup,
  poll: PeerPoll,
  actions: SetupActions,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Promise<void> {
  const notice = new RepeatedNotice(NOTICE_INTERVAL_MS);
  const previous = peers[peers.indexOf(address) - 1];
  let reason = 'asking the peers';
  let turnEndMs = Infinity;

  const waitBecause = async (cause: string): Promise<void> => {
    reason = cause;
    if (notice.isDue(reason, clock.monotonicMs())) logger.warn('waiting for the peers', { reason });
    await clock.sleep(ROUND_PAUSE_MS);
  };
  /** Resolves with the hosts to join through, or with none if this container creates the cluster. */
  const untilTurn = async (): Promise<readonly string[]> => {
    for (;;) {
      const reports = await poll.ask();
      if (peers[0] === address && reports.every(({ state }) => state === 'empty')) return [];
      const hosts = hostsIn(reports, 'occupied');
      if (hosts.length === 0) {
        await waitBecause(whyNoCluster(reports, peers));
        continue;
      }
      turnEndMs = Math.min(turnEndMs, clock.monotonicMs() + TURN_WAIT_MS);
      if (previous === undefined || hosts.includes(previous) || clock.monotonicMs() >= turnEndMs)
        return hosts;
      await waitBecause(`${previous} joins first`);
    }
  };

  for (;;) {
    const close = await poll.answer(() => reason);
    // Both actions check that the S3 port is free.
    const hosts = await untilTurn().finally(close);
    if (hosts.length === 0) return actions.found();
    try {
      await actions.join(hosts);
      return;
    } catch (error) {
      if (!(error instanceof PredastoreError || error instanceof CommandError)) throw error;
      await waitBecause(`cannot join through ${hosts.join(', ')}: ${messageOf(error)}`);
    }
  }
}

function whyNoCluster(reports: readonly PeerReport[], [first = '']: readonly string[]): string {
  const silent = hostsIn(reports, 'unknown');
  if (silent.length === 0) return `${first} creates the cluster`;
  return `no answer from ${silent.join(', ')}. A cluster is created only when every peer reports an empty volume. Start them all, and check that their names resolve`;
}

function hostsIn(reports: readonly PeerReport[], wanted: PeerReport['state']): readonly string[] {
  return reports.filter(({ state }) => state === wanted).map(({ host }) => host);
}
