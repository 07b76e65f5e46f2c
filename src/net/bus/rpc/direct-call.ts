// Calls an operation inside the process that serves it, without a NATS message. Nothing is encoded: the
// handler reads the caller's own body stream, and the caller receives the handler's own result object.
//
// Invariants:
//   D1. A direct call uses the server's admission control, validators and metrics, so it is rejected whenever
//       the same request over NATS would be.
//   D2. Every failure is an S3Error. If a call is rejected, the caller must still release its body.

import { PredastoreError } from '../../../base/core/errors.ts';
import { whenSettled } from '../../../base/core/maybe-promise.ts';
import { s3ErrorOf } from '../../../contracts/s3-error-of.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { withoutAbsent } from '../../../contracts/validators.ts';
import { operations, type OperationName } from '../../../contracts/operations.ts';
import type { IncomingBody, OutgoingBody } from '../../../base/core/body.ts';
import type { CallContext, OperationCall, OperationReply } from './operation.ts';
import { permitFor, type Permit, type ServedOperation, type ServerParts } from './operation-parts.ts';

export interface DirectOptions extends Pick<OperationCall, 'defersBody'> {
  readonly context: CallContext;
  readonly body?: IncomingBody;
  readonly signal?: AbortSignal;
}

export interface DirectReply {
  readonly result: Readonly<Record<string, unknown>>;
  readonly body?: OutgoingBody;
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string>>;
}

/** The interface that a client in the same process tries before it sends a message. */
export interface DirectCalls {
  /** Returns undefined if this process does not serve the operation. The caller then uses the bus. */
  direct(name: OperationName, parameters: object, options: DirectOptions): Promise<DirectReply> | undefined;
}

/**
 * Calls only the operations that declare `direct`. The NATS round trip is a large part of their latency, and
 * Watch needs a direct call to learn that its HTTP client has disconnected.
 */
export function directObjects(calls: DirectCalls): DirectCalls {
  return {
    direct: (name, parameters, options) =>
      operations[name].direct ? calls.direct(name, parameters, options) : undefined,
  };
}

const NEVER = new AbortController().signal;

/** `onEnd` receives the code of the error, if there is one. */
export function callDirectly(
  parts: ServerParts,
  operation: ServedOperation,
  { parameters, options }: { readonly parameters: object; readonly options: DirectOptions },
  onEnd: (code?: string) => void,
): Promise<DirectReply> {
  const { context, body, defersBody, signal = NEVER } = options;
  let permit: Permit | undefined;
  const handle = (granted: Permit): Promise<OperationReply> => {
    permit = granted;
    const name = operation.description.name;
    const checked = withoutAbsent(parameters as Record<string, unknown>, operations[name].request);
    const problem = operation.validate(checked);
    if (problem !== undefined) throw new S3Error('ValidationError', problem);
    if (signal.aborted) throw new PredastoreError('cancelled', 'the caller gave up');
    const call = {
      operation: name,
      context,
      parameters: checked,
      admission: permit.admission,
      defersBody,
      signal,
    };
    return operation.handler(body === undefined ? call : { body, ...call });
  };
  return whenSettled(
    () => {
      const permitted = permitFor(parts, operation, context, options.signal);
      return permitted instanceof Promise ? permitted.then(handle) : handle(permitted);
    },
    (reply) => {
      permit?.end();
      onEnd();
      return directReply(reply, context);
    },
    (error) => {
      const failure = s3ErrorOf(error);
      permit?.end();
      onEnd(failure.code);
      throw failure;
    },
  );
}

function directReply({ result, body, headers = {} }: OperationReply, context: CallContext): DirectReply {
  const lower: Record<string, string> = { 'x-amz-request-id': context.requestId };
  for (const name in headers) lower[name.toLowerCase()] = headers[name] ?? '';
  return body === undefined ? { result, headers: lower } : { result, headers: lower, body };
}
