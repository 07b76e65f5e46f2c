// Reports the holds of the deletion gate: in the status of the node, as a metric and in the log.

import type { Runtime } from '../../base/platform/runtime.ts';
import { Task } from '../../base/platform/task.ts';
import { DELETING_STEPS, HOLD_TEXT_MAX, STEP_NAMES } from '../../contracts/deletion-holds.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import type { DeletionGate, Hold } from '../../objects/deletion-gate.ts';

const INTERVAL_MS = 10_000;

export function holdStatusOf({ holds }: DeletionGate): Pick<ReplyOf<'AdminStatus'>, 'deletion_holds'> {
  const reports = holds.map((hold) => ({
    cause: hold.cause,
    steps: [...(hold.steps ?? DELETING_STEPS)],
    only_delays: hold.onlyDelays === true,
    summary: summaryOf(hold),
    reason: hold.reason.slice(0, HOLD_TEXT_MAX),
    remedy: hold.remedy.slice(0, HOLD_TEXT_MAX),
  }));
  return reports.length === 0 ? {} : { deletion_holds: reports };
}

export function startHoldReports(gate: DeletionGate, { clock, logger, metrics }: Runtime): Task {
  const gauge = metrics.gauge(
    'predastore_deletions_held',
    '1 while this node holds or delays an irreversible step, by step and cause',
    ['step', 'cause'],
  );
  let logged: readonly string[] = [];
  const step = (): void => {
    const { holds } = gate;
    gauge.clear();
    for (const hold of holds) {
      const { cause, steps = DELETING_STEPS, reason, remedy } = hold;
      for (const held of steps) gauge.set(1, { step: held, cause });
      if (!logged.includes(cause))
        logger.warn('automatic deletions wait', { cause, steps: summaryOf(hold), reason, remedy });
    }
    if (holds.length === 0 && logged.length > 0) logger.info('automatic deletions run again');
    logged = holds.map(({ cause }) => cause);
  };
  const timing = { intervalMs: INTERVAL_MS, sharedTickMs: INTERVAL_MS };
  return new Task({ name: 'reporting held deletions', clock, ...timing, step }).start(logger);
}

function summaryOf({ steps = DELETING_STEPS }: Hold): string {
  return steps.map((step) => STEP_NAMES[step]).join(', ');
}
