// Reports the differences that an operator may accept with `--accept BUCKET:ITEM` or `--accept BUCKET/KEY`,
// and applies that flag.
//
// Invariants:
//   1. The flag changes only the report and the exit code, never what is read or written. The exceptions are
//      `access` and `object-tags`, which keep a bucket's objects from being copied until they are accepted.
//   2. It covers only what a run without it has listed, in the state that the source had then. A run with
//      the flag records nothing, so repeating a command never accepts a new difference.

import { messageOf, PredastoreError } from '../../../../base/core/errors.ts';
import { pathOf } from '../../../../s3/remote-store-client.ts';
import type { ImportReport, Subject } from './import-report.ts';
import type { Journal } from './journal.ts';

/** The items that are no bucket settings, by the names that --accept takes. */
export const ITEM = {
  access: 'access',
  objectTags: 'object-tags',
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
  /** Absent for a failure of an object, which only the flag with its key covers. */
  readonly item?: string;
  /** Changes when the setting or the object changes at the source. */
  readonly state: string;
  /** A write at the source during the run would explain it, unless an earlier run has listed it too. */
  readonly mayBeRace?: boolean;
}

const RUN_AGAIN = 'it was probably changed during the import, so run the import again';
const LISTED_BEFORE = 'an earlier run has listed it too';

/** The value of --accept for an object. Its key is encoded as in a URL, so that any key can be typed. */
export function objectFlag(bucket: string, key: string): string {
  return pathOf({ bucket, key }).slice(1);
}

/** Ends the copying of a bucket because of a difference that was reported already. */
export class NotAcceptedError extends PredastoreError {
  constructor() {
    super('peer-rejected', 'a listed difference was not accepted');
  }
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

  /** `cause` is an error or a text. Resolves with true if the operator has accepted the difference. */
  async list({ subject, item, state, mayBeRace }: Difference, cause: unknown): Promise<boolean> {
    const { Bucket, Key, VersionId } = subject;
    const ofObject = objectFlag(Bucket, Key ?? '');
    const offered = item === undefined ? ofObject : `${Bucket}:${item}`;
    const name = JSON.stringify([offered, Key, VersionId]);
    const wasListed = this.#journal.listedState(name) === state;
    const flags = [offered, ofObject].filter((one) => this.#accepted.has(one));
    for (const one of flags) this.#unused.delete(one);
    const [flag] = flags;
    if (flag === undefined) {
      if (!wasListed) await this.#journal.noteListed(name, state);
      const advice = mayBeRace === true ? `; ${wasListed ? LISTED_BEFORE : RUN_AGAIN}` : '';
      await this.#report.fail(subject, `${messageOf(cause)}${advice}`, offered);
    } else if (wasListed) this.#report.countAccepted(flag);
    else {
      const remedy = `This is new or has changed, so --accept ${flag} does not cover it: run once without that flag`;
      await this.#report.fail(subject, `${messageOf(cause).replace(/\.$/, '')}. ${remedy}`);
    }
    return flag !== undefined && wasListed;
  }
}
