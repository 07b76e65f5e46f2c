// Declares how the health reply lists what is wrong with a cluster.

import { integer, list, object, oneOf, text } from './shape.ts';

/** Worst first. */
export const SEVERITIES = ['critical', 'warning', 'unknown', 'advice', 'info'] as const;
export const FINDINGS_MAX = 100;
export const FINDING_TEXT_MAX = 2048;

export const findings = list(
  FINDINGS_MAX,
  object({
    code: text(64, 'The stable name of its kind, such as `disk-failed`. Later versions may add codes.'),
    severity: oneOf(SEVERITIES, 'A person must act on `critical` and `warning`.'),
    nodes: list(65_535, integer([1, 65_535]), 'The nodes that it concerns; empty for the whole cluster.'),
    message: text(FINDING_TEXT_MAX, 'One sentence.'),
    remedy: text(FINDING_TEXT_MAX, 'What to do; empty for a mere description of the layout.'),
  }),
  'What is wrong, worst first.',
);

/** Results of the checks that a node makes on its machine. */
export const machineChecks = (about: string) =>
  list(
    200,
    object({
      check: text(64, 'What was checked, such as `ports` or `fsync`. Later versions may add names.'),
      result: oneOf(['ok', 'warning', 'failed', 'unknown'], '`unknown`: the check could not be made.'),
      detail: text(1024, 'What was observed.'),
      remedy: text(1024, 'What to do; absent if the result is `ok`.').optional(),
      code: text(64, 'The code of the finding, if the result is one.').optional(),
      severity: oneOf(SEVERITIES, 'Absent: only a result of `failed` needs a person.').optional(),
    }),
    about,
  );
