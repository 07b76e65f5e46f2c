// Asks before an upload, a copy or a rename replaces an object.

import { ask } from '../dialog.ts';
import type { Child } from '../dom.ts';
import { checkbox } from '../form-parts.ts';
import { nameText } from '../format.ts';
import type { Place } from '../s3.ts';
import type { S3Caller } from '../session.ts';
import { replacementText, versioningOf } from './versioning.ts';

export async function askToReplace(
  session: S3Caller,
  { bucket, key }: Place,
  detail?: Child,
): Promise<boolean> {
  const text = `${nameText(key)} already exists. ${replacementText(await versioningOf(session, bucket))}`;
  return ask({ title: 'Replace?', text, action: 'Replace', isHarmful: true, detail });
}

/** The decisions for files that were chosen together. The user gets one question at a time. */
export class Overwrites {
  readonly #session: S3Caller;
  readonly #isOneFile: boolean;
  #answerForAll: boolean | undefined;
  #turn: Promise<unknown> = Promise.resolve();

  constructor(session: S3Caller, files: number) {
    this.#session = session;
    this.#isOneFile = files === 1;
  }

  /** Whether the user has agreed to replace every object. */
  get allowsAll(): boolean {
    return this.#answerForAll === true;
  }

  mayReplace(place: Place): Promise<boolean> {
    const decide = (): Promise<boolean> => this.#decide(place);
    // A failed turn has rejected the promise of its own upload.
    const answer = this.#turn.then(decide, decide);
    this.#turn = answer;
    return answer;
  }

  async #decide(place: Place): Promise<boolean> {
    if (this.#answerForAll !== undefined) return this.#answerForAll;
    // Nothing is destroyed.
    if ((await versioningOf(this.#session, place.bucket)) === 'Enabled') return true;
    const forAll = checkbox('Do the same for the other files that exist');
    const answer = await askToReplace(this.#session, place, this.#isOneFile ? undefined : forAll.content);
    if (forAll.value()) this.#answerForAll = answer;
    return answer;
  }
}
