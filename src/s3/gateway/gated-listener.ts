// Opens a listener whose requests pass Express and the request gate. It does not load the rest of the
// gateway, so that a node can open its ports early in its start.

import express, { type Request, type Response } from 'express';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { supervise } from '../../base/platform/task.ts';
import { messageClassesOf } from './express-messages.ts';
import { Listener, type ListenerContext, type ListenOptions } from './listener.ts';
import type { RequestGate } from './request-gate.ts';

export function openGatedListener(
  handle: (request: IncomingMessage, response: ServerResponse) => Promise<void>,
  { gate, ...context }: Omit<ListenerContext, 'messages'> & { readonly gate: RequestGate },
  options: ListenOptions,
): Promise<Listener> {
  const serve = (request: IncomingMessage, response: ServerResponse): void => {
    const served = gate.pass(request, response, () => handle(request, response));
    supervise(served, context.logger, 'a request');
  };
  const app = express().disable('x-powered-by').disable('etag').set('query parser', false).use(serve);
  // Express gives up on targets that it cannot parse; those get an S3 answer too.
  return Listener.open(
    (request, response) => app(request as Request, response as Response, () => serve(request, response)),
    { ...context, messages: messageClassesOf(app) },
    options,
  );
}
