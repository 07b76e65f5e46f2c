// Indexes the polls that wait for a change, so that a message costs nothing for polls that it does not
// concern.
//
// A key is looked up once for each distinct length of the prefixes that are watched in its bucket.

import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { isSessionNote } from '../../metadata/records/kinds.ts';
import { accessKeySubject, bucketSubject } from '../../metadata/subjects.ts';
import type { ObjectMessage } from './object-message.ts';

/** `change`: a key under the prefix has changed. `end`: the poll should return what it has. */
export type WakeReason = 'change' | 'end';

export interface WaitingPoll {
  readonly bucket: { readonly id: string; readonly name: string };
  readonly prefix: string;
  /** Empty if the caller has no access key. */
  readonly accessKeyId: string;
  /** The first key of its user, if a tenant created the key. */
  readonly userKeyId?: string | undefined;
  /** It must remove the poll from the index. */
  readonly wake: (reason: WakeReason) => void;
}

/** A principal that is no access key may have a name that a subject cannot hold. */
const ACCESS_KEY_ID = /^[!-~]{1,128}$/;

class PollsByName {
  readonly #polls = new Map<string, Set<WaitingPoll>>();

  get isEmpty(): boolean {
    return this.#polls.size === 0;
  }

  add(name: string, poll: WaitingPoll): void {
    this.#polls.set(name, (this.#polls.get(name) ?? new Set()).add(poll));
  }

  delete(name: string, poll: WaitingPoll): void {
    const polls = this.#polls.get(name);
    polls?.delete(poll);
    if (polls?.size === 0) this.#polls.delete(name);
  }

  wake(name: string, reason: WakeReason): void {
    const polls = this.#polls.get(name);
    if (polls !== undefined) for (const poll of polls) poll.wake(reason);
  }
}

export class WaitingPolls {
  readonly #all = new Set<WaitingPoll>();
  /** By bucket id, then by the length of the prefix, then by prefix. */
  readonly #byPrefix = new Map<string, Map<number, PollsByName>>();
  /** By the subjects of the records that authorize them. */
  readonly #byAuthority = new PollsByName();

  /** Returns a function that removes the poll. */
  add(poll: WaitingPoll): () => void {
    const { bucket, prefix, accessKeyId, userKeyId } = poll;
    const subjects = [bucketSubject(bucket.name)];
    if (ACCESS_KEY_ID.test(accessKeyId)) subjects.push(accessKeySubject(accessKeyId));
    if (userKeyId !== undefined) subjects.push(accessKeySubject(userKeyId));
    const lengths = this.#byPrefix.get(bucket.id) ?? new Map<number, PollsByName>();
    const polls = lengths.get(prefix.length) ?? new PollsByName();
    this.#byPrefix.set(bucket.id, lengths.set(prefix.length, polls));
    polls.add(prefix, poll);
    for (const subject of subjects) this.#byAuthority.add(subject, poll);
    this.#all.add(poll);
    return () => {
      if (!this.#all.delete(poll)) return;
      for (const subject of subjects) this.#byAuthority.delete(subject, poll);
      polls.delete(prefix, poll);
      if (polls.isEmpty) lengths.delete(prefix.length);
      if (lengths.size === 0) this.#byPrefix.delete(bucket.id);
    };
  }

  wakeWatchersOf({ bucketId, key }: ObjectMessage): void {
    const lengths = this.#byPrefix.get(bucketId);
    if (lengths === undefined) return;
    for (const [length, polls] of lengths)
      if (length <= key.length) polls.wake(key.slice(0, length), 'change');
  }

  /**
   * Ends the polls whose bucket or access key the message changes, so that they are authorized again. A
   * change of a role or a revocation, which only operators make, ends all polls.
   */
  endAuthorizedBy({ subject }: TailMessage): void {
    if (isSessionNote(subject)) this.wakeAll('end');
    else this.#byAuthority.wake(subject, 'end');
  }

  wakeAll(reason: WakeReason): void {
    for (const poll of this.#all) poll.wake(reason);
  }
}
