// Decides whether a container with an empty volume creates the cluster or joins it, and waits until it can.
//
// Invariant: only the first peer creates a cluster, and only when every other peer has reported an empty
// volume. A peer that does not answer may hold the cluster, however long it stays silent.

import { messageOf, PredastoreError } from '../../../../base/core/errors.ts';
import { RepeatedNotice } from '../../../../base/platform/repeated-notice.ts';
import type { Runtime } from '../../../../base/platform/runtime.ts';
import { CommandError } from '../../command.ts';
import type { PeerGroup, PeerReport, PeerSurvey } from './peer-survey.ts';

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
  survey: PeerSurvey,
  actions: SetupActions,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Promise<void> {
  const notice = new RepeatedNotice(NOTICE_INTERVAL_MS);
  const previous = peers[peers.indexOf(address) - 1];
  let reason = 'asking the peers';
  let turnEndMs = Infinity;
  for (;;) {
    const close = await survey.answer(() => reason);
    let hosts: readonly string[];
    try {
      for (;;) {
        const reports = await survey.ask();
        hosts = hostsIn(reports, 'occupied');
        if (peers[0] === address && reports.every(({ state }) => state === 'empty')) break;
        if (hosts.length > 0) turnEndMs = Math.min(turnEndMs, clock.monotonicMs() + TURN_WAIT_MS);
        const isTurn = previous === undefined || hosts.includes(previous) || clock.monotonicMs() >= turnEndMs;
        if (hosts.length > 0 && isTurn) break;
        await waitBecause(hosts.length > 0 ? `${previous ?? ''} joins first` : whyNoCluster(reports));
      }
    } finally {
      // Both actions check that the S3 port is free.
      await close();
    }
    if (hosts.length === 0) return actions.found();
    try {
      await actions.join(hosts);
      return;
    } catch (error) {
      if (!(error instanceof PredastoreError || error instanceof CommandError)) throw error;
      await waitBecause(`cannot join through ${hosts.join(', ')}: ${messageOf(error)}`);
    }
  }

  async function waitBecause(cause: string): Promise<void> {
    reason = cause;
    if (notice.isDue(reason, clock.monotonicMs())) logger.warn('waiting for the peers', { reason });
    await clock.sleep(ROUND_PAUSE_MS);
  }

  function whyNoCluster(reports: readonly PeerReport[]): string {
    const silent = hostsIn(reports, 'unknown');
    if (silent.length === 0) return `${peers[0] ?? ''} creates the cluster`;
    return `no answer from ${silent.join(', ')}. A cluster is created only when every peer reports an empty volume. Start them all, and check that their names resolve`;
  }
}

function hostsIn(reports: readonly PeerReport[], wanted: PeerReport['state']): readonly string[] {
  return reports.filter(({ state }) => state === wanted).map(({ host }) => host);
}
