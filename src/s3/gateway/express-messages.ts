// Creates requests and responses that have Express's prototypes from the start.
//
// Express otherwise replaces the prototype of each one on arrival, which invalidates its V8 hidden class. A
// request was measured at 240 µs of CPU with that replacement and 65 µs without.

import type { Express } from 'express';
import { IncomingMessage, type ServerResponse } from 'node:http';
import { framedResponseClass } from './framed-response.ts';

export interface MessageClasses {
  readonly IncomingMessage: typeof IncomingMessage;
  readonly ServerResponse: typeof ServerResponse;
}

/**
 * Returns classes for `http.createServer` whose instances Express can use without changing their prototypes.
 */
export function messageClassesOf(app: Express): MessageClasses {
  class ExpressRequest extends IncomingMessage {}
  const ExpressResponse = framedResponseClass();
  // What `app.handle` would set on each message; Express exposes both for exactly such extension.
  const prototypes = app as unknown as { request: object; response: object };
  Object.setPrototypeOf(ExpressRequest.prototype, prototypes.request);
  Object.setPrototypeOf(ExpressResponse.prototype, prototypes.response);
  prototypes.request = ExpressRequest.prototype;
  prototypes.response = ExpressResponse.prototype;
  return { IncomingMessage: ExpressRequest, ServerResponse: ExpressResponse };
}
