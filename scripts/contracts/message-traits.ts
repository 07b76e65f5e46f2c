// Describes the headers of an operation's messages for the documents in subjects/.

import type { JsonObject } from './sources.ts';

const TRACED = {
  'X-Amz-Request-Id': text('Names the request in logs; made up when absent.'),
  traceparent: text('W3C trace context.'),
  tracestate: text('W3C trace context.'),
  'S3-Accept': text(
    'JSON: what the caller understands of replies beside one plain message: `stream` (bodies as a stream or raw), `alive` (signs of life, in milliseconds).',
  ),
};

const OF_S3 = {
  'X-Account-ID': {
    type: 'string',
    pattern: '^[0-9]{12}$',
    description: 'Account of the caller. Without it only reads of public buckets are allowed.',
  },
  'X-Principal-ARN': text('User or role of the caller, whose policies are applied too.'),
  'Spinifex-Idempotency-Key': text(
    'A request that repeats this key within a window gets the answer of the first request.',
  ),
  'S3-Params': text('The request as JSON, when the payload is the body instead.'),
  'S3-Send': text('JSON: how the body travels: `raw` in the payload, or as a `stream`.'),
};

const REPLY = {
  'X-Amz-Request-Id': text('Names the request in logs.'),
  'S3-Body': text('JSON: how the body travels: `inline` in the payload, or as a `stream`.'),
  'S3-Result': text('The result as JSON, when the payload is the body instead.'),
  'S3-Grant': text('JSON: not the reply yet, but where to send the body.'),
  'S3-Alive': text('Not the reply yet, only a sign of life.'),
};

const ERROR = {
  'X-Amz-Request-Id': text('Names the request in logs.'),
  'S3-Status-Code': text('HTTP status of the error.'),
  'Nats-Service-Error-Code': text('HTTP status of the error, in the header that NATS tools read.'),
  'Nats-Service-Error': text('Code and message, where NATS tools look for them.'),
  'S3-Error-Detail': text('JSON: `fields` of the XML error document and `headers` of the HTTP response.'),
};

/** Admin operations name no account. */
export function messageTraits(isAdmin: boolean): JsonObject {
  return {
    request: headers(isAdmin ? TRACED : { ...OF_S3, ...TRACED }),
    reply: headers(REPLY, ['X-Amz-Request-Id']),
    error: headers(ERROR, ['X-Amz-Request-Id', 'S3-Status-Code', 'Nats-Service-Error-Code']),
  };
}

function headers(properties: JsonObject, required?: readonly string[]): JsonObject {
  return { headers: { type: 'object', ...(required === undefined ? {} : { required }), properties } };
}

function text(description: string): JsonObject {
  return { type: 'string', description };
}
