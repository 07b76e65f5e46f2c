// Reports the differences that an operator may accept with `--accept BUCKET:ITEM`, and applies that flag.
//
// Invariants:
//   1. The flag changes only the report and the exit code, never what is read or written.
//   2. It covers only what a run without it has listed, in the state that the source had then. A run with
//      the flag records nothing, so repeating a command never accepts a new difference.

import { messageOf } from '../../../../base/core/errors.ts';
import type { ImportReport, Subject } from './import-report.ts';
import type { Journal } from './journal.ts';

/** The items that are no bucket settings, by the names that --accept takes. */
export const ITEM = {
  objectAcl: 'object-acl',
  checksum: 'checksum',
  customerKey: 'sse-c',
  hiddenKey: 'hidden-key',
  deletedBucket: 'deleted-bucket',
  leftOutBucket: 'left-out-bucket',
  onlyHere: 'only-here',
} as const;

interface Difference {
  readonly subject: Subject;
  readonly item: string;
  /** Changes when the setting or the object changes at the source. */
  readonly state: string;
}

export class ListedItems {
  readonly #journal: Journal;
  readonly #report: ImportReport;
  readonly #accepted: ReadonlySet<string>;
  readonly #unused: Set<string>;

  /** `accepted`: the values of --accept. */
  constructor(journal: Journal, report: ImportReport, accepted: readonly string[]) {
    this.#journal = journal;
    this.#report = report;
    this.#accepted = new Set(accepted);
    this.#unused = new Set(accepted);
  }

  /** The values of --accept for which this run has found no difference. */
  get unused(): readonly string[] {
    return [...this.#unused];
  }

  /** `cause` is an error or a text. */
  async list({ subject, item, state }: Difference, cause: unknown): Promise<void> {
    const flag = `${subject.Bucket}:${item}`;
    const name = JSON.stringify([flag, subject.Key, subject.VersionId]);
    const wasListed = this.#journal.listedState(name) === state;
    this.#unused.delete(flag);
    if (!this.#accepted.has(flag)) {
      if (!wasListed) await this.#journal.noteListed(name, state);
      await this.#report.fail(subject, cause, flag);
    } else if (wasListed) this.#report.countAccepted(flag);
    else {
      const remedy = `This is new or has changed, so --accept ${flag} does not cover it: run once without that flag`;
      await this.#report.fail(subject, `${messageOf(cause).replace(/\.$/, '')}. ${remedy}`);
    }
  }
}
