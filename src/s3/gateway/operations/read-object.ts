// Handles GetObject and HeadObject, including preconditions and ranges.
//
// If-Range (RFC 9110, 13.1.5) requests a range only if the object is unchanged, and the whole object
// otherwise. Browsers and download tools use it to resume. S3 honors it, although its API reference does not
// mention it. If it were ignored, a client could join the bytes of two different objects.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { invalidArgument, invalidRequest, isS3Error } from '../../../contracts/s3-errors.ts';
import { assert } from '../../../base/core/assert.ts';
import { abandon, once } from '../../../base/core/body.ts';
import { readFields, replyHeaders } from '../field-codec.ts';
import { headerValue, sendableText } from '../header-text.ts';
import { sandboxHeaders } from '../object-sandbox.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { isFutureStamp } from '../../../base/core/time-stamps.ts';
import { httpTimeMs } from '../../../base/core/time-text.ts';

type Parameters = RequestOf<'HeadObject'>;

const ENCRYPTION = 'x-amz-server-side-encryption';
/** Query parameters that replace a header of the reply. The type is first, because it selects the sandbox. */
const OVERRIDES: ReadonlyMap<string, string> = new Map([
  ['response-content-type', 'Content-Type'],
  ['response-content-language', 'Content-Language'],
  ['response-expires', 'Expires'],
  ['response-cache-control', 'Cache-Control'],
  ['response-content-disposition', 'Content-Disposition'],
  ['response-content-encoding', 'Content-Encoding'],
]);

export function getObject(request: GatewayRequest): Promise<GatewayReply> {
  return readGuarded(request, (parameters) => {
    const reply = request.call('GetObject', parameters);
    return asksForRange(parameters) ? reply : reply.then(withoutRange);
  }).then(({ result, body }) => {
    const stream = body ?? { lengthBytes: 0, bytes: once(new Uint8Array(0)) };
    try {
      assert(stream.lengthBytes === result.ContentLength, 'a body is as long as its reply says');
      const { status, headers } = headOf(request, result);
      return { status, headers, stream };
    } catch (error) {
      return abandon(stream, error);
    }
  });
}

/** A node that cannot verify the origin may answer a whole read as a range (service/objects/skip-md5.ts). */
function withoutRange<Reply extends { readonly result: ReplyOf<'GetObject'> }>(reply: Reply): Reply {
  if (reply.result.ContentRange !== undefined) Reflect.deleteProperty(reply.result, 'ContentRange');
  return reply;
}

export async function headObject(request: GatewayRequest): Promise<GatewayReply> {
  const { result } = await readGuarded(request, (parameters) => request.call('HeadObject', parameters));
  return headOf(request, result);
}

/** Reads the requested range if If-Range allows it, and otherwise the whole object. */
function readGuarded<Reply>(
  request: GatewayRequest,
  read: (parameters: Parameters) => Promise<Reply>,
): Promise<Reply> {
  const parameters = parametersOf(request);
  const validator = headerValue(request.headers, 'if-range');
  if (validator === undefined || parameters.Range === undefined) return read(parameters);
  const { Range: _range, ...whole } = parameters;
  const guard = guardOf(validator, parameters, request.nowMs);
  if (guard === undefined) return read(whole);
  return read({ ...parameters, ...guard }).catch((error: unknown) => {
    if (isS3Error(error) && error.code === 'PreconditionFailed') return read(whole);
    throw error;
  });
}

function parametersOf(request: GatewayRequest): Parameters {
  const encryption = headerValue(request.headers, ENCRYPTION);
  // This header applies only to writes, so a read that sends it is a client error.
  if (encryption !== undefined)
    throw invalidArgument(
      `${ENCRYPTION} header is not supported for this operation.`,
      ENCRYPTION,
      encryption,
    );
  const parameters = readFields(request, 'HeadObject');
  if (parameters.PartNumber !== undefined && parameters.Range !== undefined)
    throw invalidRequest('Cannot specify both Range header and partNumber query parameter');
  return parameters;
}

/**
 * Converts an If-Range validator to a precondition. If that is impossible, returns undefined, and the whole
 * object is served.
 */
function guardOf(
  validator: string,
  { IfMatch, IfUnmodifiedSince }: Parameters,
  nowMs: number,
): Pick<Parameters, 'IfMatch' | 'IfUnmodifiedSince'> | undefined {
  if ((IfMatch ?? IfUnmodifiedSince) !== undefined) return undefined;
  if (/^"[^"]*"$/.test(validator)) return { IfMatch: validator };
  const timeMs = httpTimeMs(validator);
  // Every object that has replaced one with a future date would pass the precondition.
  return Number.isNaN(timeMs) || isFutureStamp(timeMs, nowMs) ? undefined : { IfUnmodifiedSince: validator };
}

function asksForRange({ Range, PartNumber }: Parameters): boolean {
  return (Range ?? PartNumber) !== undefined;
}

function headOf(
  request: GatewayRequest,
  result: ReplyOf<'GetObject'> | ReplyOf<'HeadObject'>,
): { status: number; headers: Record<string, string> } {
  const isRange = result.ContentRange !== undefined;
  // SDKs verify the body against the checksum, so a byte range gets none, and a numbered part gets its own.
  const hasChecksums = !isRange || request.query.has('partNumber');
  const headers = replyHeaders('HeadObject', hasChecksums ? result : withoutChecksums(result));
  if (request.query.size > 0) applyOverrides(request, headers);
  return { status: isRange ? 206 : 200, headers };
}

function withoutChecksums(result: object): object {
  if (!Object.keys(result).some(isChecksum)) return result;
  return Object.fromEntries(Object.entries(result).filter(([name]) => !isChecksum(name)));
}

function isChecksum(member: string): boolean {
  return member.startsWith('Checksum');
}

function applyOverrides(request: GatewayRequest, headers: Record<string, string>): void {
  for (const [parameter, header] of OVERRIDES) {
    const value = request.query.get(parameter);
    if (value === undefined) continue;
    if (request.isAnonymous && !request.minioDialect) {
      throw invalidRequest('Request specific response headers cannot be used for anonymous GET requests.');
    }
    headers[header] = sendableText(value);
    // Anybody can write such a link, and could turn an uploaded image into a page with scripts.
    if (request.isAnonymous) Object.assign(headers, sandboxHeaders(headers['Content-Type']));
  }
}
