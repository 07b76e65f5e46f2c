// Names each file or object that `put -r` or `get -r` leaves out, and fails the command after the others
// have been transferred.

import { isOfUnreadableObject } from '../../../contracts/s3-error-of.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { CommandError, EXIT } from '../command.ts';
import type { Context } from '../input.ts';
import { onOneLine } from './location.ts';
import type { Output } from './output.ts';
import { exitCodeOf, fileProblemOf } from './store-command.ts';

export class Omissions {
  readonly #output: Output;
  #count = 0;
  #exitCode: number = EXIT.failed;

  constructor(context: Context, isJson: boolean) {
    // `--quiet` does not hide failures.
    this.#output = context.output(isJson, false);
  }

  get count(): number {
    return this.#count;
  }

  add(name: string, reason: string, code = 'LeftOut'): void {
    this.#count += 1;
    this.#output.log(
      this.#output.json
        ? JSON.stringify({ Code: code, Message: reason, Name: name })
        : `left out ${onOneLine(name)}: ${reason}`,
    );
  }

  /** Rethrows an error that would also stop the other transfers, such as a full disk or an outage. */
  addFailure(name: string, error: unknown): void {
    if (isS3Error(error)) {
      if ((error.status === 503 && !isOfUnreadableObject(error)) || error.code === 'NoSuchBucket')
        throw error;
      this.#exitCode = exitCodeOf(error);
      this.add(name, `${error.message} (${error.code})`, error.code);
      return;
    }
    const problem = fileProblemOf(error);
    if (problem === undefined) throw error;
    this.add(name, problem);
  }

  /** Prints the summary if nothing was left out, and otherwise throws it. */
  conclude(output: Output, summary: string): void {
    if (this.#count > 0) throw new CommandError(this.#exitCode, `${summary}, and ${this.#count} left out`);
    output.log(summary);
  }
}
