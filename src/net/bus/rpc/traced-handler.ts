// Wraps the handler of an operation in a tracing span.

import type { OperationHandler } from './operation.ts';
import type { Tracer } from '../../../base/platform/tracer.ts';
import { ending } from '../../../contracts/span-outcome.ts';

/**
 * The span ends with the answer; the bytes of a body that is read go on after it, in spans of their shards.
 */
export function tracedHandler(tracer: Tracer, handler: OperationHandler): OperationHandler {
  return (call) => {
    const { traceparent, requestId } = call.context;
    const span = tracer.start(call.operation, 'server', traceparent);
    const attributes = { 'aws.request_id': requestId };
    return tracer.within(span, () => ending(span, handler(call), attributes));
  };
}
