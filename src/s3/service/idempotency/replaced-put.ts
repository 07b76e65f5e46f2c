// Lets the completion of a multipart upload use the idempotency key of the PutObject that it replaces.
//
// A client uploads a long stream in parts, and each repetition has another upload id. The completion
// therefore describes the PutObject that the caller asked for, and the node stores the reply under that
// description. The node does not verify it, because it affects only the caller's own keys.

import { parseObject } from '../../../net/bus/rpc/envelope.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import { jsonExcessOf, documentLimitsOf } from '../../../contracts/document-limits.ts';
import { REPLAYED_HEADER } from '../../../contracts/messages.ts';
import { operations, type RequestOf } from '../../../contracts/operations.ts';
import { validationError } from '../../../contracts/s3-errors.ts';
import { validateRequest, withoutAbsent } from '../../../contracts/validators.ts';
import { placeOf } from '../multipart/end-upload.ts';
import type { Answer } from './idempotency-record.ts';

type Completion = RequestOf<'CompleteMultipartUpload'>;

/** What decides whether two requests with one key are the same, apart from the bytes of their bodies. */
export interface KeyedCall extends Pick<OperationCall, 'operation' | 'context' | 'parameters'> {
  readonly body?: { readonly lengthBytes: number };
}

export interface ReplacedPut extends KeyedCall {
  readonly sha256: string;
}

/** Undefined unless the call is a completion that describes a PutObject. */
export function replacedPutOf({ operation, context, parameters }: OperationCall): ReplacedPut | undefined {
  if (operation !== 'CompleteMultipartUpload') return undefined;
  const { PutObjectParameters: text, PutObjectSHA256: sha256, MpuObjectSize } = parameters as Completion;
  if ((text ?? sha256) === undefined) return undefined;
  if (text === undefined || sha256 === undefined || MpuObjectSize === undefined)
    throw validationError('Send PutObjectParameters, PutObjectSHA256 and MpuObjectSize together.');
  if (context.idempotencyKey === undefined)
    throw validationError('PutObjectParameters needs the header Spinifex-Idempotency-Key.');
  const body = { lengthBytes: MpuObjectSize };
  return { operation: 'PutObject', context, parameters: parametersIn(text), body, sha256 };
}

function parametersIn(text: string): KeyedCall['parameters'] {
  const excess = jsonExcessOf(Buffer.from(text), documentLimitsOf('PutObject'));
  if (excess !== undefined) throw validationError(`PutObjectParameters ${excess}`);
  const parameters = withoutAbsent(parseObject(text), operations.PutObject.request);
  const problem = validateRequest('PutObject', parameters);
  if (parameters !== undefined && problem === undefined) return parameters;
  throw validationError(`PutObjectParameters is not a PutObject request: ${problem ?? ''}`);
}

/** The stored reply has the form of PutObject's, because either operation may receive it. */
export function asAnswerOfPut(answer: Answer): Answer {
  const { Location: _location, Bucket: _bucket, Key: _key, ...result } = answer.result;
  return { ...answer, result };
}

export function asReplayedCompletion({ result, headers }: Answer, { parameters }: OperationCall): Answer {
  const members = operations.CompleteMultipartUpload.reply.parts.members ?? {};
  const shared = Object.entries(result).filter(([name]) => Object.hasOwn(members, name));
  return {
    result: { ...placeOf(parameters as Completion), ...Object.fromEntries(shared) },
    headers: { ...headers, [REPLAYED_HEADER]: 'true' },
  };
}
