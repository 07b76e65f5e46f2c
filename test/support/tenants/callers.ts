// The ways to call an operation, behind one signature: `call(operation, request)`.
//
// Requests and replies have the members of the NATS API, with bodies as buffers. A refusal rejects with an
// error whose `code` is the S3 error code.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent, request as httpsRequest } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as sdk from '@aws-sdk/client-s3';
import { headers as natsHeaders } from '@nats-io/transport-node';
import { signHeaders } from '../../../src/auth/signer.ts';
import { messageSigner } from '../../../src/net/client/request-signer.ts';
import { operations } from '../../../src/contracts/operations.ts';
import { readElement } from '../../../src/s3/gateway/document-codec.ts';
import { parseXml } from '../../../src/s3/gateway/xml-parser.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { TEST_REGION } from '../cluster.ts';

const NATS_TIMEOUT_MS = 30_000;
/** Fits into one NATS message as base64. */
const INLINE_BYTES = 256 * 1024;

const refusal = (code, message) => Object.assign(new Error(`${code}: ${message}`), { code });

/** `ok`, or the code of the refusal. */
export async function outcomeOf(reply) {
  try {
    await reply;
    return 'ok';
  } catch (error) {
    if (error.code === undefined) throw error;
    return error.code;
  }
}

export const caFileOf = (cluster) => join(cluster.directory, 'certs', 'ca.pem');

/** One HTTPS request, signed if there are keys. Resolves with the text of a 2xx reply. */
export async function httpText(
  cluster,
  keys,
  { method = 'GET', path, query = '', headers = {}, body = '', agent = false },
) {
  const url = new URL(`${path}${query && `?${query}`}`, cluster.endpoint(1));
  const wanted = {
    method,
    path,
    query: Object.fromEntries(url.searchParams),
    headers: { host: url.host, ...headers },
    body,
  };
  const sent =
    keys === undefined ? headers : await signHeaders(wanted, { ...keys, region: TEST_REGION }, Date.now());
  const options = { method, headers: sent, ca: readFileSync(caFileOf(cluster)), agent };
  const [response] = await once(httpsRequest(url, options).end(body), 'response');
  const answer = await text(response);
  if (response.statusCode < 300) return answer;
  throw refusal(/<Code>(.*?)<\/Code>/.exec(answer)?.[1] ?? String(response.statusCode), answer);
}

/** The AWS SDK, and `POST /-/admin/` for admin operations. Without keys the requests are anonymous. */
export function overHttp(cluster, keys) {
  const client = cluster.s3(1, 1, keys);
  // A handshake costs more than most admin operations.
  const agent = new Agent({ keepAlive: true, timeout: 10_000 });
  if (keys === undefined) client.middlewareStack.remove('httpSigningMiddleware');
  return async (operation, request) => {
    if (operations[operation].subject.startsWith('s3.admin.')) {
      const call = { method: 'POST', path: `/-/admin/${operation}`, query: 'node=1', agent };
      return JSON.parse(await httpText(cluster, keys, { ...call, body: JSON.stringify(request) }));
    }
    if (sdk[`${operation}Command`] === undefined) return askExtension(cluster, keys, operation, request);
    const command = new sdk[`${operation}Command`](withDates(request));
    command.middlewareStack.add(addingOwnHeaders(operation, request), { step: 'build' });
    try {
      const { $metadata: _metadata, Body, ...reply } = await client.send(command);
      const body = Body && { Body: Buffer.from(await Body.transformToByteArray()) };
      return { ...JSON.parse(JSON.stringify(reply)), ...body };
    } catch (error) {
      const status = error.$metadata?.httpStatusCode;
      if (status === undefined) throw error;
      // The reply to a HEAD has no document that could name the error.
      const isDeniedHead = operation.startsWith('Head') && status === 403;
      throw refusal(isDeniedHead ? 'AccessDenied' : error.name, error.message);
    }
  };
}

/** An operation that the SDK lacks. Its members are `Bucket` or query parameters. */
async function askExtension(cluster, keys, operation, { Bucket = '', ExpectedBucketOwner, ...request }) {
  const { http, request: shape, reply, replyDocument } = operations[operation];
  const [method, , subResource] = http.split(/[ ?]/);
  const members = Object.entries(request).map(([name, value]) => [
    shape.parts.members[name].place.query,
    value,
  ]);
  const query = String(new URLSearchParams([[subResource, ''], ...members]));
  const headers = ExpectedBucketOwner && { 'x-amz-expected-bucket-owner': ExpectedBucketOwner };
  const answer = await httpText(cluster, keys, { method, path: `/${Bucket}`, query, headers });
  return replyDocument === undefined ? {} : readElement(parseXml(answer, replyDocument), reply);
}

function withDates(value, name = '') {
  if (name.endsWith('Date')) return new Date(value);
  if (Array.isArray(value)) return value.map((item) => withDates(item));
  if (typeof value !== 'object' || Buffer.isBuffer(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, withDates(member, key)]));
}

/** The SDK drops the members that only Predastore has. */
function addingOwnHeaders(operation, request) {
  return (next) => (args) => {
    for (const [name, { place }] of Object.entries(operations[operation].request.parts.members)) {
      const header = name === 'OwnerAccountId' ? 'x-predastore-owner-account-id' : place.header;
      if (header?.startsWith('x-predastore-') && name in request)
        args.request.headers[header] = request[name];
    }
    return next(args);
  };
}

/** Plain NATS requests with JSON payloads, signed if there are keys. */
export function overNats(connection, keys, headers = {}) {
  const signing = { region: TEST_REGION, credentials: keys };
  const send = async (operation, { Body, ...request }, subject = operations[operation].subject) => {
    const payload = JSON.stringify({ ...request, Body: Body?.toString('base64') });
    const sent = natsHeaders();
    for (const [name, value] of Object.entries(headers)) sent.set(name, value);
    if (keys) await messageSigner(signing, systemClock, operations[operation].subject)(payload, sent);
    const reply = await connection
      .request(subject, payload, { headers: sent, timeout: NATS_TIMEOUT_MS })
      .catch((error) => {
        if (!/permission/i.test(`${error} ${error.cause}`)) throw error;
        throw refusal('PermissionsViolation', subject);
      });
    const result = reply.json();
    if (reply.headers.has('Nats-Service-Error-Code')) throw refusal(result.Code, result.Message);
    return result.Body === undefined ? result : { ...result, Body: Buffer.from(result.Body, 'base64') };
  };
  return async (operation, request, subject) => {
    try {
      return await send(operation, request, subject);
    } catch (error) {
      if (operation !== 'GetObject' || !/\bRange\b/.test(error.message)) throw error;
      return readInRanges(send, request);
    }
  };
}

async function readInRanges(send, request) {
  const head = await send('HeadObject', request);
  const pieces = [];
  for (let start = 0; start < head.ContentLength; start += INLINE_BYTES) {
    const Range = `bytes=${start}-${start + INLINE_BYTES - 1}`;
    pieces.push((await send('GetObject', { ...request, Range })).Body);
  }
  return { ...head, Body: Buffer.concat(pieces) };
}

/** `predastore/client`. */
export function overLibrary(store) {
  return async (operation, request) => {
    const reply = await store[operation[0].toLowerCase() + operation.slice(1)](request);
    return reply.Body === undefined ? reply : { ...reply, Body: await reply.Body.bytes() };
  };
}
