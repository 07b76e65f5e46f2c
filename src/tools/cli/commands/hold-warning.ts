// Warns the user of a restore or a fork if a schedule may delete the snapshot before the work has ended.

import type { ReplyOf } from '../../../contracts/operations.ts';
import type { Output } from '../store/output.ts';

type Page = Pick<ReplyOf<'RestoreSnapshot' | 'ForkBucket'>, 'Snapshot' | 'Hold'>;

/** Returns the function to call with every page. It prints at most one warning. */
export function holdWarner(output: Pick<Output, 'log'>): (page: Page) => void {
  let hasWarned = false;
  return (page) => {
    const warning = hasWarned ? undefined : warningOf(page);
    if (warning === undefined) return;
    hasWarned = true;
    output.log(warning);
  };
}

function warningOf({ Snapshot: number, Hold: hold }: Page): string | undefined {
  const risk = 'Unless it is locked, its schedule may delete it before the work has ended.';
  const lock = `To protect it, its owner can run "predastore snapshot lock ${number} 1d"`;
  const remedy = `${lock}, or an operator can finish the upgrade ("predastore upgrade status").`;
  switch (hold) {
    case 'held':
    case 'not-needed':
      return undefined;
    case 'ends-early':
      return `The hold on snapshot ${number} cannot be extended any further. ${risk} ${lock}.`;
    case 'not-finalized':
      return `Snapshot ${number} is not held, because the upgrade is not finalized. ${risk} ${remedy}`;
    default:
      return `Snapshot ${number} is not held, because a node runs an earlier release. This matters only if a schedule took it. ${risk} ${remedy}`;
  }
}
