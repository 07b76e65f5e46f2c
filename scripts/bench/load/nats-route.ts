// Sends a request of a load over NATS, with the TypeScript client.

import { S3Error, type Store } from '../../../src/net/client/index.ts';
import type { Answer } from './connection.ts';

export interface ObjectRequest {
  readonly Bucket: string;
  readonly Key: string;
  readonly Range?: string;
}

/** Stores `body`, or reads the object if there is none. */
export async function sendOverNats(client: Store, request: ObjectRequest, body?: Buffer): Promise<Answer> {
  let bodyBytes = 0;
  try {
    if (body !== undefined) await client.putObject({ ...request, Body: body });
    else for await (const piece of (await client.getObject(request)).Body) bodyBytes += piece.length;
    return { status: 200, bodyBytes, errorText: '' };
  } catch (error) {
    if (!(error instanceof S3Error)) throw error;
    return { status: error.status, bodyBytes, errorText: `<Code>${error.code}</Code>` };
  }
}
