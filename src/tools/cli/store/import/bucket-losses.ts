// Asks this cluster whether the copies in a bucket can be read. A lost object stays in listings and answers
// HEAD, so only the nodes can tell.

import { PredastoreError } from '../../../../base/core/errors.ts';
import type { RequestOf } from '../../../../contracts/operations.ts';
import {
  BUCKET_LOSSES_HEADER,
  CURRENT_VERSION,
  NO_LOSSES,
  VERSION_LOSS_HEADER,
} from '../../../../contracts/replica.ts';
import type { Local } from './local-listing.ts';
import type { Target } from './target.ts';

/** Resolves with the headers of the reply, or with undefined if the key may not ask. */
export type AskBucket = (
  request: RequestOf<'GetBucketVersioning'>,
) => Promise<Readonly<Record<string, string>> | undefined>;

export interface LossParts {
  readonly ask: AskBucket;
  /** Called when this cluster does not tell. */
  readonly onUnknown: () => void;
}

type Place = Pick<Target, 'bucket' | 'copiesVersions'>;
type Question = Omit<RequestOf<'GetBucketVersioning'>, 'Bucket'>;

/** By the answer of the nodes. A run copies only a `lost` one again. */
const PROBLEMS: Readonly<Record<string, string>> = {
  lost: 'its copy here is lost; run the import again',
  locked:
    'its copy here is partly lost, and a lock protects the rest; give it up with `predastore lost discard`, and run the import again',
  unavailable:
    'its copy here cannot be read while a node, a disk or its KMS key is unavailable; see `predastore lost list` and `predastore kms list`, and run the import again',
};

export class BucketLosses {
  readonly #parts: LossParts;
  readonly #place: Place;
  #asksEach = false;

  private constructor(parts: LossParts, place: Place) {
    this.#parts = parts;
    this.#place = place;
  }

  /** Unless `checksAll` is set, it asks for no copy if the nodes know of no loss in the bucket now. */
  static async open(parts: LossParts, place: Place, checksAll: boolean): Promise<BucketLosses> {
    const losses = new BucketLosses(parts, place);
    const answer = await losses.#ask({ ReplicaLosses: true }, BUCKET_LOSSES_HEADER);
    losses.#asksEach = answer !== undefined && (checksAll || answer !== NO_LOSSES);
    return losses;
  }

  /** Whether the copy is to be written again. Throws if it can be neither read nor replaced. */
  async isLost(here: Local | undefined): Promise<boolean> {
    const loss = await this.lossOf(here);
    const problem = PROBLEMS[loss];
    if (loss === 'lost' || problem === undefined) return loss === 'lost';
    throw new PredastoreError('peer-rejected', problem);
  }

  /** Why the copy cannot be read, if that is so. */
  async problemOf(here: Local | undefined): Promise<string | undefined> {
    return PROBLEMS[await this.lossOf(here)];
  }

  async lossOf(here: Local | undefined): Promise<string> {
    if (!this.#asksEach || here === undefined || here.isMarker) return NO_LOSSES;
    const version = this.#place.copiesVersions ? here.versionId : CURRENT_VERSION;
    const ReplicaLossOf = `${version}/${Buffer.from(here.key).toString('base64url')}`;
    return (await this.#ask({ ReplicaLossOf }, VERSION_LOSS_HEADER)) ?? NO_LOSSES;
  }

  async #ask(question: Question, header: string): Promise<string | undefined> {
    const headers = await this.#parts.ask({ Bucket: this.#place.bucket, ...question });
    const answer = headers?.[header];
    if (answer === undefined) this.#parts.onUnknown();
    return answer;
  }
}
