// Sets and lists rate limits. src/s3/rate-limits/ enforces them.

import type { RateLimit } from '../../../contracts/bucket-settings.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { RateLimitTable } from '../../../contracts/rate-limits.ts';
import { USAGE_PER_PAGE_MAX } from '../../../base/core/limits.ts';
import { storeSetting, currentBucket } from '../bucket-settings.ts';
import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { definedFields, type ServiceParts, resultHandlers } from '../handler.ts';

type Entry = ReplyOf<'AdminRateLimits'>['limits'][number];

export const rateLimitOperations = (parts: ServiceParts) =>
  resultHandlers({
    AdminSetRateLimit: async (request) => {
      const { bucket: name, account, requests_per_second: requests, bytes_per_second: bytes } = request;
      if ((name === undefined) === (account === undefined))
        throw invalidRequest('A rate limit is for a bucket or for an account: name one of them.');
      const limit =
        (requests ?? bytes) === undefined ? undefined : definedFields<RateLimit>({ requests, bytes });
      if (account !== undefined) await parts.rateLimits.table.setOfAccount(account, limit);
      if (name !== undefined) await storeSetting(parts, await currentBucket(parts, name), 'rateLimit', limit);
      return {};
    },
    AdminRateLimits: ({ after = '' }) => {
      const rest = entriesOf(parts.rateLimits.table).filter((entry) => positionOf(entry) > after);
      const limits = rest.slice(0, USAGE_PER_PAGE_MAX);
      const last = rest.length > limits.length ? limits.at(-1) : undefined;
      return { limits, next: last === undefined ? '' : positionOf(last) };
    },
  });

/** In the order of their positions. */
function entriesOf(table: RateLimitTable): readonly Entry[] {
  return [
    ...[...table.accounts()].map(([account, limit]) => ({ account, ...fieldsOf(limit) })),
    ...table
      .buckets()
      .flatMap(({ name, settings: { rateLimit } = {} }) =>
        rateLimit === undefined ? [] : { bucket: name, ...fieldsOf(rateLimit) },
      ),
  ];
}

function fieldsOf({ requests, bytes }: RateLimit): Entry {
  return definedFields<Entry>({ requests_per_second: requests, bytes_per_second: bytes });
}

function positionOf({ account, bucket = '' }: Entry): string {
  return account === undefined ? `bucket/${bucket}` : `account/${account}`;
}
