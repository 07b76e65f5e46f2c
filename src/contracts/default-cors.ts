// Decides what `[s3] default_cors_origins` allows where no CORS rule applies. As at MinIO, a matching origin
// may use every method and header, with or without cookies, and may read every header of the reply.

import { matchesWildcard } from '../base/core/wildcard.ts';
import type { ReplyOf } from './operations.ts';

export interface CrossOriginRequest {
  readonly origin: string;
  readonly method: string;
  /** The header names that a preflight asks for, in any case. */
  readonly headers: readonly string[];
}

/** Browsers ignore `*` if the request was sent with cookies, so the usual headers are also named. */
const EXPOSED_HEADERS: readonly string[] = [
  ...['ETag', 'Date', 'Server', 'Location', 'Retry-After', 'Accept-Ranges'],
  ...['Content-Range', 'Content-Encoding', 'Content-Disposition'],
  ...['x-amz-bucket-region', 'x-amz-request-id', 'x-amz-version-id', '*'],
];

/** Undefined unless one of the patterns matches the origin. */
export function allowedByDefault(
  patterns: readonly string[],
  { origin, method, headers }: CrossOriginRequest,
): ReplyOf<'OptionsObject'> | undefined {
  if (!patterns.some((pattern) => matchesWildcard(pattern.toLowerCase(), origin.toLowerCase())))
    return undefined;
  return {
    AllowOrigin: origin,
    AllowMethods: [method],
    AllowHeaders: headers.map((header) => header.toLowerCase()),
    ExposeHeaders: [...EXPOSED_HEADERS],
    AllowCredentials: true,
  };
}
