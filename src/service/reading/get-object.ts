// Handles GetObject and HeadObject, for a whole object, a range or a part.

import { mayDecrypt } from '../encryption/kms.ts';
import type { ServiceParts, TypedHandler } from '../handler.ts';
import { lockVisibilityOf } from '../object-lock/lock-access.ts';
import { describeFound, readErrorOf, authorizeRead } from './object-reading.ts';

export function getObject(parts: ServiceParts): TypedHandler<'GetObject'> {
  return async (request, call) => {
    const question = await authorizeRead(parts, call, request);
    const { bucket } = question;
    // Before the body is open: nothing may fail between that and the reply.
    const sight = await lockVisibilityOf(parts, call, bucket, request);
    const outcome = await parts.objects.get({ admission: call.admission, ...question });
    if (outcome.kind !== 'found') throw readErrorOf(outcome, request);
    const reply = {
      result: describeFound(outcome, request, { bucket, sight }),
      body: outcome.body,
    };
    if (outcome.degradedShards === 0) return reply;
    return { ...reply, headers: { 'X-Spx-Degraded': String(outcome.degradedShards) } };
  };
}

export function headObject(parts: ServiceParts): TypedHandler<'HeadObject'> {
  return async (request, call) => {
    const question = await authorizeRead(parts, call, request);
    const { bucket } = question;
    const sight = await lockVisibilityOf(parts, call, bucket, request);
    const outcome = await parts.objects.head(question);
    if (outcome.kind !== 'found') throw readErrorOf(outcome, request);
    const { ChecksumMode: mode, ...plain } = request;
    const object = { bucketName: request.Bucket, key: request.Key };
    const tells = mode !== undefined && (await mayDecrypt(parts, call, outcome.record, object));
    return { result: describeFound(outcome, tells ? request : plain, { bucket, sight }) };
  };
}
