// Decides what becomes of the parts of a statement that an import does not understand. Every translation of
// a user policy or a bucket policy passes those parts here.
//
// Invariant: such a part widens a Deny, narrows an Allow, and is listed.

import { quoted } from './identities/archived-json.ts';
import { DIFFERENCES, type ListDifference } from './identities/differences.ts';

/** A list whose entries are alternatives: actions or resources. */
export interface EntryKind {
  /** For messages. */
  readonly noun: string;
  /** Returns undefined if the entry is not understood. */
  translate(entry: string): string | undefined;
  /** Whether an entry without a translation is known to match no request. */
  matchesNothing?(entry: string): boolean;
  /** Entries that together match all that this one could mean. */
  widen(entry: string): readonly string[];
}

/** A request must match one of `included`, and none of `excluded`. */
export interface Entries {
  readonly included: readonly string[];
  readonly excluded: readonly string[];
}

export class UnknownParts {
  readonly #isDeny: boolean;
  readonly #title: string;
  readonly #list: ListDifference;

  /** `title` names the policy in messages. */
  constructor(isDeny: boolean, title: string, list: ListDifference) {
    this.#isDeny = isDeny;
    this.#title = title;
    this.#list = list;
  }

  /**
   * For parts that limit the whole statement, such as conditions, principals and fields. Returns whether the
   * statement remains, without them.
   */
  remainsWithout(parts: readonly string[]): boolean {
    for (const part of parts) this.#report(part);
    return this.#isDeny || parts.length === 0;
  }

  /** Translates a field such as Resource together with its Not- form. */
  entries({ included, excluded }: Entries, kind: EntryKind): Entries {
    const translated = (written: readonly string[], mayWiden: boolean): readonly string[] =>
      written.flatMap((entry) => {
        const exact = kind.translate(entry);
        if (exact !== undefined) return exact;
        const part = `its ${kind.noun} ${quoted(entry)}`;
        if (kind.matchesNothing?.(entry) === true) {
          this.#list(DIFFERENCES.otherApi(this.#title, part));
          return [];
        }
        this.#report(part);
        return mayWiden ? kind.widen(entry) : [];
      });
    if (included.length > 0)
      return { included: translated(included, this.#isDeny), excluded: translated(excluded, !this.#isDeny) };
    const remains = excluded.length > 0 || this.remainsWithout([`its empty list of ${kind.noun}s`]);
    return { included: remains ? ['*'] : [], excluded: translated(excluded, !this.#isDeny) };
  }

  #report(part: string): void {
    const difference = this.#isDeny ? DIFFERENCES.widenedDeny : DIFFERENCES.droppedAllow;
    this.#list(difference(this.#title, part));
  }
}

/** The fields of a statement that are not among `known`, as parts for `remainsWithout`. */
export function unknownFields(statement: object, known: readonly string[]): readonly string[] {
  return Object.keys(statement)
    .filter((field) => !known.includes(field))
    .map((field) => `its field ${quoted(field)}`);
}
