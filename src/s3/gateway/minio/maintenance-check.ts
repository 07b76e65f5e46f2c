// Answers MinIO's maintenance check, which asks whether this process may stop now. The rule is that of
// `predastore restart`: the cluster has caught up, and tolerates the failure of every node of the process.

import type { Runtime } from '../../../base/platform/runtime.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import type { S3Client } from '../s3-client.ts';

/** The check needs no signature, so its callers must not decide how often the nodes are asked. */
const CHECK_INTERVAL_MS = 1_000;

export interface MaintenanceOptions extends Pick<Runtime, 'clock'> {
  readonly client: S3Client;
  /** The nodes that stop with this process. Only a `[[host]]` entry has several. Default: 1. */
  readonly nodesInProcess?: number;
}

export class MaintenanceCheck {
  readonly #options: MaintenanceOptions;
  #verdict = Promise.resolve(false);
  #nextCheckMs = -Infinity;

  constructor(options: MaintenanceOptions) {
    this.#options = options;
  }

  mayStop(): Promise<boolean> {
    const { clock } = this.#options;
    if (clock.monotonicMs() < this.#nextCheckMs) return this.#verdict;
    this.#nextCheckMs = Infinity;
    this.#verdict = this.#check().finally(() => {
      this.#nextCheckMs = clock.monotonicMs() + CHECK_INTERVAL_MS;
    });
    return this.#verdict;
  }

  async #check(): Promise<boolean> {
    const { client, nodesInProcess = 1 } = this.#options;
    try {
      const { result } = await client.call('AdminHealth', {}, { context: { requestId: 'probe' } });
      // The client has checked the reply against the schema of this type.
      const health = result as unknown as ReplyOf<'AdminHealth'>;
      return health.caught_up && (health.failures_tolerated ?? 0) >= nodesInProcess;
    } catch (error) {
      if (!isS3Error(error)) throw error;
      return false;
    }
  }
}
