// Applies the limits of accounts and buckets to the operations of a node, for HTTP and NATS alike.
//
// A call to which no limit can apply costs two map lookups and allocates nothing.

import type { OperationCall, OperationHandler, OperationReply } from '../../net/bus/rpc/operation.ts';
import { operations, type OperationName } from '../../contracts/operations.ts';
import type { RateLimitTable } from '../../contracts/rate-limits.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import type { OutgoingBody } from '../../base/core/body.ts';
import { isSnapshotBucketName } from '../../contracts/snapshot-buckets.ts';
import { errorCodeOf } from '../../base/core/errors.ts';
import { RevocationPasses } from '../../net/admission/revocation-passes.ts';
import { RequestMeter, type MeterParts } from './request-meter.ts';

type Table = Readonly<Record<OperationName, OperationHandler>>;

const FORBIDDEN = 403;

export class RateLimiter {
  readonly #parts: MeterParts;
  readonly #meters = new WeakMap<OperationCall, RequestMeter>();
  readonly #passes: RevocationPasses;

  constructor(parts: MeterParts) {
    this.#passes = new RevocationPasses(parts.clock);
    this.#parts = parts;
  }

  get table(): RateLimitTable {
    return this.#parts.table;
  }

  /** The same operations under the limits. Those of operators have none, so a limit can always be lifted. */
  limiting(table: Table): Table {
    const limited = Object.entries(table).map(([name, handler]): [string, OperationHandler] => {
      if (name.startsWith('Admin')) return [name, handler];
      const { takesBody, returnsBody, withdrawsAccess = false } = operations[name as OperationName];
      const movesBytes = takesBody || returnsBody || name === 'UploadPartCopy';
      const isLimited = (call: OperationCall): boolean =>
        this.#mayApply(call) && !(withdrawsAccess && this.#passes.tryTake(call.context));
      return [name, (call) => (isLimited(call) ? this.#run(handler, call, movesBytes) : handler(call))];
    });
    return Object.fromEntries(limited) as Table;
  }

  /** Called when `bucket` has authorized the call, and not before. Throws SlowDown. */
  admitTo(call: OperationCall, bucket: BucketRecord, actsAsOwner: boolean): void {
    this.#meters.get(call)?.admitTo(bucket, actsAsOwner);
  }

  /** For a call that reads stored bytes in order to copy them; empty if no limit applies. */
  copyPacing(call: OperationCall): { readonly pace?: (source: OutgoingBody) => OutgoingBody } {
    const meter = this.#meters.get(call);
    if (meter === undefined) return {};
    return {
      pace: (source) => ({ lengthBytes: source.lengthBytes, bytes: meter.paceOnRead(source, 'copy') }),
    };
  }

  #mayApply({ context: { accountId = '', origin }, parameters }: OperationCall): boolean {
    if (isInternal(origin)) return false;
    const { table } = this.#parts;
    const { Bucket: given, CopySource: source } = parameters;
    const name = typeof given === 'string' ? given : '';
    // The limits of a snapshot are those of its source, which is known only after the name is resolved.
    if (isSnapshotBucketName(name)) return true;
    const bucket = table.bucket(name);
    // The bucket of a copy's source is known only after parsing.
    if (bucket?.settings?.rateLimit !== undefined || source !== undefined) return true;
    return table.ofAccount(accountId === '' ? (bucket?.account ?? '') : accountId) !== undefined;
  }

  async #run(
    handler: OperationHandler,
    received: OperationCall,
    movesBytes: boolean,
  ): Promise<OperationReply> {
    const { accountId } = received.context;
    const meter = new RequestMeter(this.#parts, {
      account: accountId === '' ? undefined : accountId,
      movesBytes,
    });
    meter.admitCaller();
    const call = withPacedBody(received, meter);
    this.#meters.set(call, meter);
    try {
      return await withPacedReply(await handler(call), meter);
    } catch (error) {
      // A quota, a key of the cluster or the source of a copy can deny what the bucket has allowed.
      const isDenied = isS3Error(error)
        ? error.status === FORBIDDEN
        : errorCodeOf(error) === 'quota-exceeded';
      if (isDenied) meter.refund('others');
      throw error;
    }
  }
}

function withPacedBody(call: OperationCall, meter: RequestMeter): OperationCall {
  const { body } = call;
  // The budgets are on this thread, so it must read the body of the reply itself.
  if (body === undefined) return call.defersBody === true ? { ...call, defersBody: false } : call;
  const { lengthBytes, announced } = body;
  const bytes = meter.paceOnRead(body, 'upload');
  return { ...call, body: { lengthBytes, announced, bytes, claims: () => body.claims() } };
}

async function withPacedReply(reply: OperationReply, meter: RequestMeter): Promise<OperationReply> {
  const { body } = reply;
  if (body === undefined) return reply;
  try {
    return { ...reply, body: meter.paceNow(body) };
  } catch (error) {
    await body.bytes[Symbol.asyncIterator]().return?.();
    throw error;
  }
}

/** Calls that the cluster makes for itself, which no limit counts. */
function isInternal(origin: OperationCall['context']['origin']): boolean {
  return origin?.hostLookup === true || origin?.logSource !== undefined;
}
