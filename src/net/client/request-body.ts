// Sends a request and its body by the cheapest path that both ends support.

import { bodyOf, collect, type IncomingBody } from '../../base/core/body.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { INLINE_BODY_BYTES_MAX } from '../../base/core/limits.ts';
import { BodySender } from '../bus/body/body-sender.ts';
import type { SendPath } from '../bus/body/send-path.ts';
import {
  HEADER,
  NAME,
  PROTOCOL_VERSION,
  asciiJson,
  headerJson,
  headerMap,
  parseObject,
  wireClaims,
} from '../bus/rpc/envelope.ts';
import type { SendHeader } from '../../contracts/messages.ts';
import type { BusMessage } from '../bus/rpc/reply-inbox.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { settled } from '../../base/platform/task.ts';
import type { ClientParts } from './call.ts';
import type { PendingExchange } from './pending-exchange.ts';

/** Room for headers in addition to a body or document. */
const HEADER_ROOM_BYTES = 64 * 1024;
/** Parameters longer than this do not travel in a header. */
const HEADER_PARAMETERS_CHARS_MAX = 32 * 1024;

/** Sends parameters and body; resolves with the message that answers the operation. */
export async function sendRequest(
  parts: ClientParts,
  exchange: PendingExchange,
  parameters: object,
  { body, path }: Pick<Sending, 'path'> & { readonly body: IncomingBody | undefined },
): Promise<BusMessage> {
  const document = JSON.stringify(parameters);
  if (body !== undefined && exchange.headers.has(HEADER.cancel))
    return sendStream(parts, exchange, { payload: document, body, isDocument: false });
  if (body !== undefined)
    return sendWithBody(parts, exchange, { payload: document, body, isDocument: false, path });
  const room = roomBytes(parts);
  // A UTF-16 unit takes at most three bytes: only long documents need to be measured.
  if (document.length * 3 <= room || Buffer.byteLength(document) <= room) return exchange.send(document);
  // A document beyond max_payload is sent like a body.
  return sendStream(parts, exchange, { payload: '', body: bodyOf(Buffer.from(document)), isDocument: true });
}

async function sendWithBody(
  parts: ClientParts,
  exchange: PendingExchange,
  sending: Sending,
): Promise<BusMessage> {
  const { payload: document, body, path } = sending;
  try {
    const fitsHeader = document.length <= HEADER_PARAMETERS_CHARS_MAX / 6;
    if (
      path === undefined &&
      fitsHeader &&
      body.lengthBytes <= Math.min(INLINE_BODY_BYTES_MAX, roomBytes(parts))
    ) {
      return await sendInline(exchange, document, body);
    }
    return await sendStream(parts, exchange, sending);
  } catch (error) {
    // A stalled source ends only when its pending read resolves, so this does not wait for it.
    const ended = Promise.resolve(body.bytes[Symbol.asyncIterator]().return?.());
    settled(ended, 'the call has failed already');
    throw error;
  }
}

interface Sending {
  readonly payload: string;
  readonly body: IncomingBody;
  readonly isDocument: boolean;
  /** Set if the path is too slow for an inline body. */
  readonly path?: SendPath | undefined;
}

async function sendInline(
  exchange: PendingExchange,
  document: string,
  body: IncomingBody,
): Promise<BusMessage> {
  const bytes = await collectExactly(body);
  const claims = body.claims();
  exchange.headers.append(HEADER.params, asciiJson(document));
  if (claims.length > 0 || body.announced.length > 0) {
    const send: SendHeader = {
      v: PROTOCOL_VERSION,
      kind: 'raw',
      announced: [...body.announced],
      claims: wireClaims(claims),
    };
    exchange.headers.append(HEADER.send, headerJson(send));
  }
  return exchange.send(bytes);
}

async function sendStream(
  parts: ClientParts,
  exchange: PendingExchange,
  sending: Sending,
): Promise<BusMessage> {
  const { body, isDocument, path } = sending;
  const link = await parts.bulk.get();
  const sender = new BodySender(link, body, 'owner', { path });
  try {
    const send: SendHeader = {
      v: PROTOCOL_VERSION,
      kind: 'stream',
      length: body.lengthBytes,
      ack: sender.ack,
      announced: [...body.announced],
      ...(isDocument ? { document: true } : {}),
    };
    exchange.headers.append(HEADER.send, headerJson(send));
    const first = await exchange.send(sending.payload);
    const grant = headerMap(first).get(NAME.grant);
    if (grant === undefined) {
      await sender.discard();
      return first; // answered without reading the body
    }
    exchange.progress = () => sender.acknowledgedChunks;
    exchange.onAbandon((error) => sender.abort(error));
    startSender(sender, grant);
  } catch (error) {
    await sender.discard();
    throw error;
  }
  return sender.run();
}

function startSender(sender: BodySender, grant: string): void {
  const { v, to, chunk, window } = parseObject(grant) ?? {};
  if (v !== PROTOCOL_VERSION || typeof to !== 'string') {
    throw new S3Error('InternalError', `${HEADER.grant} cannot be understood: ${grant}`);
  }
  sender.start(to, { chunk, window });
}

async function collectExactly(body: IncomingBody): Promise<Buffer> {
  const { lengthBytes } = body;
  const bytes = await collect(body.bytes, lengthBytes).catch((error: unknown) => {
    if (!(error instanceof RangeError)) throw error;
    throw new PredastoreError(
      'body-too-long',
      `the body goes on past its declared ${lengthBytes} bytes`,
      error,
    );
  });
  if (bytes.length === lengthBytes) return bytes;
  throw new PredastoreError(
    'body-incomplete',
    `the body ended after ${bytes.length} of ${lengthBytes} bytes`,
  );
}

function roomBytes(parts: ClientParts): number {
  return parts.bus.control.maxPayloadBytes - HEADER_ROOM_BYTES;
}
