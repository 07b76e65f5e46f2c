// Decides how much a failed copy affects: one version, all versions like it, or the whole site.

import { isS3Error } from '../../contracts/s3-errors.ts';
import type { OutgoingBody } from '../../base/core/body.ts';
import { errorCodeOf, isPredastoreError, messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { ObjectStore } from '../../objects/object-store.ts';

/** The credentials are not accepted, or the destination asks for fewer requests. */
const GROUP_STATUSES: ReadonlySet<number> = new Set([401, 403, 429, 503]);

type Source = Pick<ObjectStore, 'get' | 'head' | 'revise'>;

export interface CopyFailure {
  /** `group`: all versions with the same source bucket, destination bucket and KMS key. */
  readonly scope: 'version' | 'group' | 'site';
  readonly reason: string;
}

/** A site answered with an error that may pass. The connection works. */
export class SiteResponseError extends PredastoreError {
  readonly status: number;
  readonly s3Code: string;

  constructor(host: string, status: number, s3Code: string) {
    super('peer-unreachable', `${host} answers ${status} ${s3Code}`);
    this.status = status;
    this.s3Code = s3Code;
  }
}

export function isSiteResponse(error: unknown): error is SiteResponseError {
  return isPredastoreError(error) && 's3Code' in error;
}

export function isConnectionFailure(error: unknown): boolean {
  return errorCodeOf(error) === 'peer-unreachable' && !isSiteResponse(error);
}

/**
 * Watches the local object store during one copy. When a source body fails midway, the request that sends it
 * breaks too, and its error alone looks like a failure of the connection.
 */
export class SourceMonitor {
  readonly objects: Source;
  #failure: CopyFailure | undefined;

  constructor(objects: Source) {
    this.objects = {
      head: (request) => this.#watch(objects.head(request)),
      revise: (request) => this.#watch(objects.revise(request)),
      get: async (request) => {
        const found = await this.#watch(objects.get(request));
        return found.kind === 'found' ? { ...found, body: this.#watchBody(found.body) } : found;
      },
    };
  }

  /** `error` is what the copy threw. */
  classify(error: unknown): CopyFailure {
    if (this.#failure !== undefined) return this.#failure;
    const reason = messageOf(error);
    if (!isSiteResponse(error)) return { scope: isConnectionFailure(error) ? 'site' : 'version', reason };
    const isShared = GROUP_STATUSES.has(error.status) || error.s3Code === 'ExpiredToken';
    return { scope: isShared ? 'group' : 'version', reason };
  }

  async #watch<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      // Of the parts of a read, only the key service throws S3 errors.
      const scope = isS3Error(error) ? 'group' : 'version';
      this.#failure ??= { scope, reason: `the source cannot be read: ${messageOf(error)}` };
      throw error;
    }
  }

  #watchBody({ lengthBytes, bytes }: OutgoingBody): OutgoingBody {
    const source = bytes[Symbol.asyncIterator]();
    const iterator: AsyncIterator<Uint8Array> = {
      next: () => this.#watch(source.next()),
      return: async () => {
        await source.return?.();
        return { done: true, value: undefined };
      },
    };
    return { lengthBytes, bytes: { [Symbol.asyncIterator]: () => iterator } };
  }
}
