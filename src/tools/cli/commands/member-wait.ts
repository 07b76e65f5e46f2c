// Ends the wait for a change of the metadata members if a stream stays without a leader. Every other reason
// to wait either passes, or names the node that the operator has to start or remove.

import { systemClock, type Clock } from '../../../base/platform/clock.ts';
import { NO_LEADER_REMEDY } from '../../../contracts/metadata-members.ts';
import { CommandError, EXIT } from '../command.ts';

/** An election takes seconds. */
const NO_LEADER_MS_MAX = 180_000;

/** The result takes each reason that the change reports, and throws when the command must give up. */
export function leaderWatch(clock: Clock = systemClock): (waiting: string | undefined) => void {
  let sinceMs: number | undefined;
  return (waiting) => {
    if (waiting === undefined) return;
    sinceMs = waiting.endsWith(NO_LEADER_REMEDY) ? (sinceMs ?? clock.monotonicMs()) : undefined;
    if (sinceMs === undefined || clock.monotonicMs() - sinceMs < NO_LEADER_MS_MAX) return;
    throw new CommandError(
      EXIT.failed,
      `the metadata members cannot change: ${waiting}. The change then continues by itself, and "predastore status --wait" waits for it.`,
    );
  };
}
