// Runs a restore or a fork to its end, one page after the other.
//
// Repeating a call of either operation is harmless, so a page that fails is sent again. Any node can take it.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import { Retry, type RetryOptions } from './retry.ts';
import type { Store } from './store.ts';

export interface PagingOptions extends RetryOptions {
  readonly signal?: AbortSignal;
}

/** Outlasts the election that follows the failure of a node. */
const ATTEMPTS_PER_PAGE = 16;

/** Yields the reply of each page. The keys of a page whose reply was lost count as `Unchanged`. */
export function restorePages(
  store: Pick<Store, 'restoreSnapshot'>,
  request: RequestOf<'RestoreSnapshot'>,
  options: PagingOptions = {},
): AsyncGenerator<ReplyOf<'RestoreSnapshot'>, void> {
  return pagesOf((token) => store.restoreSnapshot({ ...request, ...token }, options), options);
}

/** Yields the progress after each page. The fork is complete when the iteration ends. */
export function forkPages(
  store: Pick<Store, 'forkBucket'>,
  request: RequestOf<'ForkBucket'>,
  options: PagingOptions = {},
): AsyncGenerator<ReplyOf<'ForkBucket'>, void> {
  return pagesOf((token) => store.forkBucket({ ...request, ...token }, options), options);
}

async function* pagesOf<Page extends { readonly ContinuationToken?: string }>(
  call: (token: { readonly ContinuationToken?: string }) => Promise<Page>,
  options: PagingOptions,
): AsyncGenerator<Page, void> {
  for (let token = {}; ;) {
    const asked = token;
    const page = await withRetries(() => call(asked), options);
    yield page;
    if (page.ContinuationToken === undefined) return;
    token = { ContinuationToken: page.ContinuationToken };
  }
}

/** Repeats a harmless call while the cluster is unavailable. An error may wrap the S3 error as its cause. */
export async function withRetries<T>(
  call: () => Promise<T>,
  { attempts = ATTEMPTS_PER_PAGE, signal }: PagingOptions = {},
): Promise<T> {
  const retry = new Retry({ attempts }, signal);
  for (;;) {
    try {
      return await call();
    } catch (error) {
      const isWrapped = !isS3Error(error) && error instanceof Error && isS3Error(error.cause);
      await retry.again(s3ErrorOf(isWrapped ? error.cause : error), true).catch(() => {
        throw error;
      });
    }
  }
}
