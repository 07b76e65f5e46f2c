// Makes every reply of the gateway state its length, so that a client notices when a reply is cut, whether by
// an error or by the death of the process.
//
// Chunked encoding is not enough. HTTP/1.0 has no chunks, so a closed connection is the normal end of its
// bodies. The gateway cannot tell who speaks HTTP/1.0 either: a proxy may ask it in HTTP/1.1, and remove the
// chunks for its own client. Content-Length passes through every hop.

import {
  ServerResponse,
  type IncomingMessage,
  type OutgoingHttpHeader,
  type OutgoingHttpHeaders,
} from 'node:http';
import { assert } from '../../base/core/assert.ts';

type Headers = OutgoingHttpHeaders | OutgoingHttpHeader[];

/** Returns a new class for each server, because express-messages.ts changes the parent of its prototype. */
export function framedResponseClass(): typeof ServerResponse {
  return class FramedResponse<Request extends IncomingMessage> extends ServerResponse<Request> {
    /** Node.js also calls this method if a handler writes a body first. */
    override writeHead(status: number, reasonOrHeaders?: string | Headers, more?: Headers): this {
      const hasReason = typeof reasonOrHeaders === 'string';
      const headers = hasReason ? more : reasonOrHeaders;
      const hasLength =
        (headers !== undefined && 'Content-Length' in headers) || this.hasHeader('Content-Length');
      assert(hasLength || status === 204 || status === 304, 'a reply states its Content-Length');
      return hasReason ? super.writeHead(status, reasonOrHeaders, headers) : super.writeHead(status, headers);
    }
  };
}
