// The warning that a schedule may delete a snapshot before its restore or fork has ended.

import type { HoldState } from '../../../contracts/snapshot-holds.ts';

const RISK = 'Unless it is locked, its schedule may delete it before the work has ended.';
const LOCK = 'To protect it, its owner can lock it';
const REMEDY = `${LOCK}, or an operator can finish the upgrade.`;

/** Empty if there is no such risk. */
export function holdWarning(hold: HoldState | undefined): string {
  switch (hold) {
    case 'held':
    case 'not-needed':
      return '';
    case 'ends-early':
      return `The hold on the snapshot cannot be extended any further. ${RISK} ${LOCK}.`;
    case 'not-finalized':
      return `The snapshot is not held, because the upgrade is not finalized. ${RISK} ${REMEDY}`;
    default:
      return `The snapshot is not held, because a node runs an earlier release. This matters only if a schedule took it. ${RISK} ${REMEDY}`;
  }
}
