// Calls operations with a tenant's access key, without any cluster key. It uses NATS if NATS_URL is set, like
// the object commands, and otherwise the S3 endpoint, like AWS tools.
//
// Over HTTP it serves the operations whose members are `Bucket` or query parameters.

import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import type { Environment, StoreMethods } from '../../../net/client/index.ts';
import {
  operations,
  type OperationName,
  type ReplyOf,
  type RequestOf,
} from '../../../contracts/operations.ts';
import { isS3Error, isS3ErrorCode, S3Error } from '../../../contracts/s3-errors.ts';
import { present } from '../../../base/core/assert.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { readElement } from '../../../s3/gateway/document-codec.ts';
import { parseXml } from '../../../s3/gateway/xml-parser.ts';
import { readText, type TextResponse } from '../../../net/outbound/http.ts';
import { errorIn, RemoteStoreClient, type S3Request } from '../../../s3/remote-store-client.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { trustedAuthorities } from '../../../base/platform/trusted-authorities.ts';
import { readCaFile } from '../../../base/platform/pem.ts';
import { misuse } from '../command.ts';
import { commandErrorOf } from './admin-errors.ts';

/** A refusal is thrown as the error of the command. */
export type Ask<Names extends OperationName = OperationName> = <Name extends Names>(
  name: Name,
  request: RequestOf<Name>,
) => Promise<ReplyOf<Name>>;

interface Connection {
  readonly send: (name: OperationName, request: object) => Promise<unknown>;
  readonly close: () => Promise<void> | void;
}

const DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;

export async function withTenantCalls<T>(
  environment: Environment,
  use: (ask: Ask) => Promise<T>,
): Promise<T> {
  const { send, close } = environment['NATS_URL'] ? await overNats(environment) : await overHttp(environment);
  try {
    return await use(async (name, request) => {
      try {
        // Both transports read the reply by the declaration that this type is inferred from.
        return (await send(name, request)) as ReplyOf<typeof name>;
      } catch (error) {
        throw isS3Error(error) ? commandErrorOf(error) : error;
      }
    });
  } finally {
    await close();
  }
}

/** The pages of a listing that continues with a ContinuationToken. */
export async function* pagesOf<Page extends { readonly ContinuationToken?: string }>(
  fetchPage: (cursor: { readonly ContinuationToken?: string }) => Promise<Page>,
): AsyncGenerator<Page> {
  for (
    let page = await fetchPage({});
    ;
    page = await fetchPage({ ContinuationToken: page.ContinuationToken })
  ) {
    yield page;
    if (page.ContinuationToken === undefined) return;
  }
}

async function overNats(environment: Environment): Promise<Connection> {
  const { openStore } = await import('../store/store-command.ts');
  const store = await openStore({}, environment);
  return {
    send: (name, request) => {
      const method = (name.charAt(0).toLowerCase() + name.slice(1)) as keyof StoreMethods;
      return store[method](request as never, operations[name].readOnly ? {} : { idempotencyKey: 'auto' });
    },
    close: () => store.close(),
  };
}

async function overHttp(environment: Environment): Promise<Connection> {
  const { AWS_ENDPOINT_URL: url, AWS_ACCESS_KEY_ID: accessKeyId, AWS_CA_BUNDLE: caFile } = environment;
  const { AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_SESSION_TOKEN: sessionToken } = environment;
  if (!url || !accessKeyId || !secretAccessKey || !URL.canParse(url))
    throw misuse(
      'no credentials found. Set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or NATS_URL; see the --help of this command',
    );
  const endpoint = new URL(url);
  const region = environment['AWS_REGION'] ?? environment['AWS_DEFAULT_REGION'] ?? 'us-east-1';
  const identity = { region, accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  const client = new RemoteStoreClient(endpoint, identity, systemClock);
  const agent = await agentFor(endpoint, caFile);
  return {
    send: async (name, request) => {
      const response = await client.send(httpRequestOf(name, request), agent);
      return replyIn(name, await readText(endpoint, response, DOCUMENT_BYTES_MAX));
    },
    close: () => agent.destroy(),
  };
}

async function agentFor({ protocol }: URL, caFile: string | undefined): Promise<HttpAgent> {
  if (protocol === 'http:') return new HttpAgent({ keepAlive: true });
  const ca = `${await trustedAuthorities()}\n${caFile ? await readCaFile(caFile) : ''}`;
  return new HttpsAgent({ keepAlive: true, ca });
}

function httpRequestOf(name: OperationName, request: object): S3Request {
  const { http, request: shape } = operations[name];
  const [method, , subResource = ''] = present(http, 'the route of an operation').split(/[ ?]/);
  const { Bucket: bucket = '', ...members } = request as { readonly Bucket?: string };
  const query: Record<string, string> = { [subResource]: '' };
  for (const [member, value] of Object.entries(members))
    query[present(shape.parts.members?.[member]?.place.query, 'a query parameter')] = String(value);
  return { method: method as S3Request['method'], bucket, query };
}

function replyIn(name: OperationName, response: TextResponse): unknown {
  const { reply, replyDocument } = operations[name];
  // The reply of a restore has an `Error` element for each key that failed.
  const isReply =
    response.status === 200 && replyDocument !== undefined && response.text.includes(`<${replyDocument}`);
  const failure = isReply ? undefined : errorIn(response);
  if (failure === undefined)
    return replyDocument === undefined ? {} : readElement(parseXml(response.text, replyDocument), reply);
  const { code, message } = failure;
  if (isS3ErrorCode(code)) throw new S3Error(code, message === '' ? undefined : message);
  const kind = response.status >= 500 ? 'peer-unreachable' : 'peer-rejected';
  throw new PredastoreError(kind, `the endpoint refused the request: ${code} ${message}`.trimEnd());
}
