// Passes requests for `/-/join/…` from a worker to the join endpoint on the main thread.

import type { JoinHandler } from '../gateway/node-routes.ts';
import type { Channel } from './channel.ts';
import type { JoinAnswer, JoinCall, MainMethods, WorkerMethods } from './protocol.ts';
import { offeredBody, type OfferedUploads } from './uploads.ts';

/** In a worker. */
export function relayedJoin(main: Channel<MainMethods>, uploads: OfferedUploads): JoinHandler {
  return async (request, response) => {
    const { url, method, headers, socket } = request;
    const contentLength = headers['content-length'];
    const body = { lengthBytes: Number(contentLength ?? 0), bytes: request, announced: [], claims: () => [] };
    const answer = await uploads.offer(body, (upload) =>
      main.ask('join', { url, method, contentLength, remoteAddress: socket.remoteAddress, upload }),
    );
    if (answer === undefined) return false;
    response.writeHead(answer.status, answer.headers);
    response.end(answer.text);
    return true;
  };
}

/** On the main thread. Resolves with undefined if the endpoint is closed to the request. */
export async function answerJoin(
  join: JoinHandler | undefined,
  { url, method, contentLength, remoteAddress, upload }: JoinCall,
  worker: Channel<WorkerMethods>,
): Promise<JoinAnswer | undefined> {
  const { bytes } = offeredBody(upload, worker);
  let answer: JoinAnswer = { status: 500, headers: {}, text: '' };
  const isAnswered = await join?.(
    {
      url,
      method,
      headers: { 'content-length': contentLength },
      // Workers serve only the HTTPS port.
      socket: { encrypted: true, remoteAddress },
      [Symbol.asyncIterator]: () => bytes[Symbol.asyncIterator](),
    },
    {
      writeHead: (status, headers) => (answer = { ...answer, status, headers }),
      end: (text) => (answer = { ...answer, text }),
    },
  );
  return isAnswered === true ? answer : undefined;
}
