// Detects snapshot schedules and access logs that have stopped.

import { OPERATOR_OWNER } from '../../contracts/snapshot-schedules.ts';
import { declareFindings, detected, type Detection } from './findings.ts';
import { counted } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';

const finding = declareFindings({
  'schedule-failing': {
    severity: 'warning',
    meaning: 'The last run of a snapshot schedule has failed, completely or in part, or is overdue.',
    remedy:
      '"predastore snapshot schedules" lists the failures. Remove the cause and set the schedule again.',
  },
  'access-log-failing': {
    severity: 'warning',
    meaning: 'A node loses lines of the log that [access_log] names.',
    remedy:
      'Give the node a writable directory with free space, or a faster reader. It opens the file again by itself.',
  },
  'bucket-log-failing': {
    severity: 'warning',
    meaning: 'The access log of a bucket does not reach its target.',
    remedy:
      'Have the owner create the target, correct its policy, quota or KMS key, or turn the logging off. Nodes deliver new lines every five minutes.',
  },
});

export function protectionFindingsOf(nodes: readonly NodeObservation[]): readonly Detection[] {
  // A node that is not ready may have an outdated view.
  const ready = nodes.flatMap(({ status }) => (status?.ready === true ? status : []));
  return detected(
    scheduleFindingOf(largest(ready.map((status) => status.failing_schedules))),
    bucketLogFindingOf(largest(ready.map((status) => status.failing_bucket_logs))),
    ...nodes.map(({ id, status, gateway }) => {
      const problem = (status ?? gateway)?.access_log_problem;
      const text = `Node ${id} cannot write its access log: ${problem ?? ''}`;
      return problem !== undefined && finding('access-log-failing', [id], text);
    }),
  );
}

type Status = NonNullable<NodeObservation['status']>;

function scheduleFindingOf(failing: Status['failing_schedules']): Detection | undefined {
  if (failing === undefined) return undefined;
  const { count, owner, name, reason } = failing;
  const [whose, option] =
    owner === OPERATOR_OWNER ? ['', ''] : [` of account ${owner}`, ` --account ${owner}`];
  const removal = `To give it up, run "predastore snapshot unschedule ${name}${option}".`;
  const text = `The snapshot schedule ${name}${whose} fails${others(count, 'other')}. ${reason}`;
  const found = finding('schedule-failing', [], text);
  return { ...found, remedy: `${found.remedy} ${removal}` };
}

function bucketLogFindingOf(failing: Status['failing_bucket_logs']): Detection | undefined {
  if (failing === undefined) return undefined;
  const { count, bucket, target, reason } = failing;
  const text = `The access log of the bucket ${bucket} does not reach ${target} (${reason})${others(count, 'other log')}.`;
  return finding('bucket-log-failing', [], text);
}

function others(count: number, noun: string): string {
  return count > 1 ? `, like ${counted(count - 1, noun)}` : '';
}

/** Several nodes report the same buckets and schedules. */
function largest<Report extends { readonly count: number }>(
  reports: readonly (Report | undefined)[],
): Report | undefined {
  return reports.filter((one) => one !== undefined).sort((one, other) => other.count - one.count)[0];
}
