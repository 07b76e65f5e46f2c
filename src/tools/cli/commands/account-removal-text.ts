// Formats the lines of `predastore status` that name what locks keep of terminating Spinifex accounts.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { counted } from '../../../cluster/health/phrases.ts';

export type AccountRemovals = ReplyOf<'AdminAccountRemovals'>;

/** A string says why there is no report. */
export function accountRemovalLines(report: AccountRemovals | string | undefined): readonly string[] {
  if (report === undefined) return [];
  if (typeof report === 'string') return [`Account removals: not checked (${report}).`];
  const entries = [
    ...report.buckets.map((locks) => ({ account: locks.account, line: bucketLine(locks) })),
    ...report.snapshots.map((snapshot) => ({ account: snapshot.account, line: snapshotLine(snapshot) })),
  ];
  const accounts = [...new Set(entries.map(({ account }) => account))].sort();
  return [
    ...accounts.flatMap((account) => [
      `Removal of account ${account}: unfinished. Repeat it in Spinifex when no lock remains.`,
      ...entries.filter((entry) => entry.account === account).map(({ line }) => `  ${line}`),
    ]),
    ...(report.omitted === 0
      ? []
      : [
          `  ${counted(report.omitted, 'more bucket or snapshot is', 'more buckets and snapshots are')} not shown.`,
        ]),
  ];
}

function bucketLine(locks: AccountRemovals['buckets'][number]): string {
  const { bucket, legal_holds: held, retained, retained_until: until = '', first_key: key, complete } = locks;
  const scope = complete ? '' : ' (only its first versions were examined)';
  if (key === undefined) return `Bucket ${bucket} has no locked version${scope}.`;
  const kept = [
    ...(held === 0 ? [] : [`${counted(held, 'version')} under legal hold`]),
    ...(retained === 0 ? [] : [`${counted(retained, 'version')} under retention until ${until}`]),
  ];
  return `Bucket ${bucket} keeps ${kept.join(' and ')}${scope}. The first key is ${JSON.stringify(key)}.`;
}

function snapshotLine({ number, name, locked_until: until }: AccountRemovals['snapshots'][number]): string {
  const snapshot = `Snapshot ${number}${name === undefined ? '' : ` (${name})`}`;
  return until === undefined ? `${snapshot} is no longer locked.` : `${snapshot} is locked until ${until}.`;
}
