// Serves the long poll of the change feed as `GET /bucket?watch`.

import { operations, type ReplyOf, type RequestOf } from '../../../contracts/operations.ts';
import { POSITION_HEADER } from '../../../contracts/operations/shared.ts';
import { invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import { readFields } from '../field-codec.ts';
import { given } from '../header-text.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { pageOf } from './listings.ts';

const MEMBERS = Object.values(operations.Watch.request.parts.members ?? {});
const PARAMETERS = MEMBERS.flatMap(({ place }) => place.query ?? []);
/** Besides the sub-resource, these are parts of presigned URLs and notes for access logs. */
const OTHER_PARAMETER = /^(watch|x-.*|AWSAccessKeyId|Signature|Expires)$/i;

export async function watch(request: GatewayRequest): Promise<GatewayReply> {
  requireKnownParameters(request.query);
  const fields = readFields(request, 'Watch');
  const result = await poll(request, fields);
  const page = pageOf('Watch', { ...result, ...given({ EncodingType: fields.EncodingType }) });
  return { ...page, headers: { ...page.headers, [POSITION_HEADER]: result.Position } };
}

/** S3 ignores unknown and empty parameters. A misspelled or empty `since` would silently skip changes. */
function requireKnownParameters(query: GatewayRequest['query']): void {
  for (const [name, value] of query) {
    if (!PARAMETERS.includes(name) && !OTHER_PARAMETER.test(name))
      throw invalidArgument(`The parameters of a watch are ${PARAMETERS.join(', ')}.`, name, value);
    if (name === 'since' && value === '')
      throw invalidArgument('The position is empty. Leave it out to watch from now.', name, value);
    if (name === 'include-versions' && !/^(true|false)$/i.test(value))
      throw invalidArgument('include-versions must be true or false.', name, value);
  }
}

/** Ends at once if the gateway drains, because the drain waits for every running request. */
async function poll(request: GatewayRequest, fields: RequestOf<'Watch'>): Promise<ReplyOf<'Watch'>> {
  const reply = await request.callUnlessDraining('Watch', fields);
  if (reply !== undefined) return reply.result;
  if (fields.Since !== undefined) return { Position: fields.Since, IsTruncated: false, Changes: [] };
  throw new S3Error('ServiceUnavailable', 'The gateway is restarting.', { headers: { 'Retry-After': '1' } });
}
