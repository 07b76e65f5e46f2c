// Decodes a reply into its result, body and headers, or throws the S3Error that it carries.

import { collect, once, type DigestClaim } from '../../base/core/body.ts';
import {
  INLINE_BODY_BYTES_MAX,
  RESULT_BYTES_MAX,
  STREAM_SILENCE_TIMEOUT_MS,
} from '../../base/core/limits.ts';
import { BodyReceiver } from '../bus/body/body-receiver.ts';
import { agreeShape } from '../bus/body/body-stream.ts';
import {
  DECLINED_BODY,
  NAME,
  headerMap,
  parseObject,
  readClaims,
  readError,
  textOf,
} from '../bus/rpc/envelope.ts';
import { LazyBytes } from '../bus/body/lazy-bytes.ts';
import type { BusMessage } from '../bus/rpc/reply-inbox.ts';
import type { StreamWindow } from '../bus/body/stream-windows.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { Timer } from '../../base/platform/clock.ts';
import { settled } from '../../base/platform/task.ts';
import type { CallReply, ClientParts, ReplyBody } from './call.ts';
import { CONFIRM_MS, type Watched, type WatchedCall } from './silence-watch.ts';

/** A body that is not read within this time gives its window back, because it may never be read. */
const UNREAD_WINDOW_MS = 1_000;
const PROTOCOL_HEADERS: ReadonlySet<string> = new Set(Object.values(NAME));

export interface Reader {
  readonly accountId: string | undefined;
  /** Watches the node that sends a body stream. */
  readonly watch: ((body: Pick<Watched, 'confirmMs' | 'onSilent' | 'progress'>) => WatchedCall) | undefined;
  /** Whether the caller continues a body on another node. A gateway does not. */
  readonly canResume: boolean;
}

/** Decodes a reply, or throws the error that it carries. */
export async function readReply(parts: ClientParts, msg: BusMessage, reader: Reader): Promise<CallReply> {
  const all = headerMap(msg);
  if (all.has(NAME.errorCode)) throw readError(textOf(msg.data), all.get(NAME.errorDetail));
  const bodyHeader = all.get(NAME.body);
  const headers = ownHeaders(all);
  if (bodyHeader === undefined) return { result: parseResult(textOf(msg.data)), headers };
  const body = await openBody(parts, msg, bodyHeader, reader);
  const resultHeader = all.get(NAME.result);
  if (resultHeader !== undefined) return { result: parseResult(resultHeader), body, headers };
  if (msg.data.length > 0) return { result: parseResult(textOf(msg.data)), body, headers };
  // The reply has only a body: the body is the result, too large for a message.
  const document = await collect(body.bytes, Math.min(RESULT_BYTES_MAX, body.lengthBytes));
  return { result: parseResult(document.toString('utf8')), headers };
}

function ownHeaders(all: ReadonlyMap<string, string>): Record<string, string> {
  const own: Record<string, string> = {};
  for (const [name, value] of all) {
    if (name === NAME.requestId || !PROTOCOL_HEADERS.has(name)) own[name] = value;
  }
  return own;
}

function parseResult(text: string): Readonly<Record<string, unknown>> {
  const result = parseObject(text);
  if (result === undefined) throw new S3Error('InternalError', 'the reply is not a JSON object');
  return result;
}

async function openBody(
  parts: ClientParts,
  msg: BusMessage,
  header: string,
  reader: Reader,
): Promise<ReplyBody> {
  const { kind, length, ack, chunk, window, announced, claims } = parseObject(header) ?? {};
  if (typeof length !== 'number') throw unreadable(header);
  switch (kind) {
    case 'inline':
      if (msg.data.length !== length) throw unreadable(header);
      return { lengthBytes: length, bytes: once(msg.data), claims: claimsIn(claims) };
    case 'stream':
      if (typeof ack !== 'string') throw unreadable(header);
      return streamedBody(parts, { ack, lengthBytes: length, chunk, window, announced, ...reader });
    default:
      throw unreadable(header);
  }
}

function claimsIn(claims: unknown): ReplyBody['claims'] {
  return claims === undefined ? undefined : () => readClaims(claims);
}

function unreadable(header: string): S3Error {
  return new S3Error('InternalError', `the reply's body cannot be understood: ${header}`);
}

interface OfferedStream extends Reader {
  readonly ack: string;
  readonly lengthBytes: number;
  readonly chunk: unknown;
  readonly window: unknown;
  readonly announced: unknown;
}

/**
 * On a slow path, a node streams even a body that fits one message. A caller that cannot resume it gets it
 * whole, so that the read is still repeated if the node goes silent.
 */
async function streamedBody(parts: ClientParts, stream: OfferedStream): Promise<ReplyBody> {
  const { lengthBytes, canResume, watch } = stream;
  if (canResume || watch === undefined || lengthBytes > INLINE_BODY_BYTES_MAX) return lazyBody(parts, stream);
  const { bytes, claims } = await lazyBody(parts, { ...stream, canResume: true });
  return { lengthBytes, bytes: once(await collect(bytes, lengthBytes)), claims };
}

/**
 * Starts the stream on the first read, or tells the node if the body is never read. The window is reserved at
 * once, so that a gateway can still answer SlowDown instead of truncating a body.
 */
async function lazyBody(parts: ClientParts, stream: OfferedStream): Promise<ReplyBody> {
  let receiver: BodyReceiver | undefined;
  let unread: Timer | undefined;
  let early: StreamWindow | undefined;
  let mayLeave = (): Promise<boolean> => Promise.resolve(true);
  const releaseEarly = (): void => {
    early?.release();
    early = undefined;
  };
  const forget = (): void => {
    unread?.cancel();
    parts.offers.delete(decline);
  };
  const decline = (): void => {
    forget();
    releaseEarly();
    parts.bus.control.publish(`${stream.ack}.x`, DECLINED_BODY);
  };
  const takeWindow = async (): Promise<StreamWindow> => {
    try {
      const link = await parts.bulk.get();
      return link.receiving.take(stream.accountId, agreeShape(link.shape, stream.chunk, stream.window));
    } catch (error) {
      decline();
      throw error;
    }
  };
  early = await takeWindow();
  parts.offers.add(decline);
  unread = parts.bus.clock.after(UNREAD_WINDOW_MS, () => {
    releaseEarly();
    // By then the node has given up on the stream.
    unread = parts.bus.clock.after(STREAM_SILENCE_TIMEOUT_MS, forget);
  });
  const bytes = new LazyBytes(async () => {
    forget();
    return (receiver = await receive(parts, stream, early ?? (await takeWindow()), () => mayLeave()));
  }, decline);
  const claims = (): readonly DigestClaim[] => receiver?.claims ?? [];
  const { lengthBytes, announced } = stream;
  return {
    lengthBytes,
    bytes,
    isStream: true,
    claims: announced === undefined ? undefined : claims,
    leaveOnlyIf: (canResume) => (mayLeave = canResume),
  };
}

async function receive(
  parts: ClientParts,
  stream: OfferedStream,
  { shape, release }: StreamWindow,
  mayLeave: () => Promise<boolean>,
): Promise<BodyReceiver> {
  const { ack, lengthBytes } = stream;
  try {
    const link = await parts.bulk.get();
    const receiver = new BodyReceiver({
      link,
      ack,
      lengthBytes,
      shape,
      ownerFinishes: false,
      onClose: () => {
        release();
        watched?.end();
      },
    });
    const leave = async (error: Error): Promise<void> => {
      if (await mayLeave()) receiver.abort(error);
    };
    const watched = stream.watch?.({
      confirmMs: stream.canResume ? CONFIRM_MS.repeatable : undefined,
      onSilent: (error) => settled(leave(error), 'the stream still has its own timeout'),
      progress: () => receiver.receivedBytes,
    });
    const start = JSON.stringify({ chunk: shape.chunkBytes, window: shape.windowChunks });
    link.publish(`${ack}.0`, start, { reply: receiver.subject });
    return receiver;
  } catch (error) {
    release();
    throw error;
  }
}
