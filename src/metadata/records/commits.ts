// Declares the types that all metadata tables share: revisions, commits, their conditions and their outcomes.

import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { EventNote } from './event-note.ts';

export interface Versioned<T> {
  readonly record: T;
  /** Stream sequence of the record: what compare-and-set compares. */
  readonly revision: number;
}

/**
 * A message of the stream. Its time distinguishes it from one with the same sequence in a restored stream.
 */
export interface StreamPoint {
  readonly sequence: number;
  /** When the stream stored it; 0 if that is not known. */
  readonly storedMs: number;
}

/**
 * The precondition of a commit: a specific revision, no record (`absent`), or none at all (`any`: the last
 * writer wins).
 */
export type Expectation = { readonly revision: number } | 'absent' | 'any';

/**
 * Whether the local view still shows what a commit was decided on. It is evaluated before each try, and the
 * try is sent with a guard (log/guards.ts). If it is false, the outcome is `conflict`.
 */
export type ViewCondition = () => boolean;

/**
 * No write has this id. Its orphan mark refuses every write that has stored shards and not committed them
 * yet. A node sets it when it gives up a disk, because it cannot tell which of those writes were on it.
 */
export const EVERY_PENDING_WRITE = '0'.repeat(32) as WriteId;

/** Watches for the mark that the orphan collector puts on a write before it deletes its shards. */
export interface WriteWatch {
  /** Also true if the view was replaced, because it may have missed the mark. */
  isMarkedOrphan(): boolean;
  end(): void;
}

/** Created when a request begins. */
export interface RequestBarrier {
  /** Ends when the view contains every commit that was acknowledged before the barrier was created. */
  pass(): MaybePromise<void>;
  /** Whether this node has been the only writer lately. The view may still lack its last commits. */
  isSoleWriter(): boolean;
  /**
   * For a request that ends with one commit and reveals nothing before it. While this node is the only
   * writer, returns the sequence at which the view and the stream probably both end. A commit `asOf` that
   * sequence replaces `pass`.
   */
  probableEnd(): number | undefined;
}

export type CommitOutcome =
  | { readonly kind: 'committed'; readonly revision: number }
  /** The expectation or the condition does not hold. Nothing was written, and no delayed try will be. */
  | { readonly kind: 'conflict' };

export interface Commit {
  readonly subject: string;
  /** `undefined` writes a tombstone. */
  readonly record: Uint8Array | undefined;
  readonly expected: Expectation;
  readonly note?: EventNote | undefined;
  /** Tells the change feed that no listing showed this key, or this version, before the commit. */
  readonly wasAbsent?: boolean | undefined;
  /**
   * Views and watchers get this commit and the next one of its batch together. It must be the first of the
   * batch and have a condition, because its guard announces the pair.
   */
  readonly beginsPair?: true;
  readonly condition?: ViewCondition | undefined;
  /**
   * The commit is stored only if the stream still ends at this sequence. It must be a single one that expects
   * `any`.
   */
  readonly asOf?: number | undefined;
}

/** An expectation together with a condition. */
export type Conditional = Pick<Commit, 'expected' | 'asOf'> & {
  readonly condition: ViewCondition | undefined;
};
