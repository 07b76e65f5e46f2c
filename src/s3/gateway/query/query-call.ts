// Translates a request to STS or IAM into the call of an operation: reads the form, finds the action and
// verifies the signature. The node makes every decision about credentials.
//
// Invariants:
//   1. At most FORM_BYTES_MAX are read before the caller is known.
//   2. The signature is scoped to the action's own service and covers both the URL and the body.
//   3. Nothing is served through a VPC endpoint. Its policy is about S3, and credentials that a guest
//      got there would also work where the policy does not apply.

import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { UNSIGNED_PAYLOAD, type Authentication, type SignatureVerifier } from '../../../auth/sigv4.ts';
import { isOperationName, operations, type OperationName } from '../../../contracts/operations.ts';
import { deniedBecause, S3Error } from '../../../contracts/s3-errors.ts';
import { present } from '../../../base/core/assert.ts';
import { collect } from '../../../base/core/body.ts';
import type { HttpExchange } from '../http-exchange.ts';
import { refuseMinioSts } from '../minio/refusals.ts';
import type { Operation } from '../operation.ts';
import { heldMsOf } from '../request-gate.ts';
import { signedHeaders } from '../request-headers.ts';
import { parseTarget, type RequestTarget } from '../request-target.ts';
import { UNSUPPORTED } from '../routes.ts';
import type { InFlight } from '../running-requests.ts';
import type { SocketBody } from '../socket-body.ts';
import { IAM, STS, type QueryService } from './actions.ts';
import { parseForms, requestOf, shown } from './parameters.ts';
import { queryReply } from './replies.ts';

/** The largest request has a web identity token of 20,000 characters and a percent-encoded policy. */
const FORM_BYTES_MAX = 64 * 1024;
const PATH_SEGMENTS_SHOWN_MAX = 6;

export interface QueryCall {
  readonly operation: Operation;
  readonly target: RequestTarget;
  readonly authentication: Authentication;
}

interface Action {
  readonly service: QueryService;
  readonly name: OperationName;
}

/** Records the action and the caller in `entry` as soon as they are known. */
export async function readQueryCall(
  { request, sender, protocol }: HttpExchange,
  entry: InFlight,
  body: SocketBody,
  verifier: SignatureVerifier,
): Promise<QueryCall> {
  entry.operation = UNSUPPORTED;
  if (sender.endpoint !== undefined) throw deniedBecause('A VPC endpoint serves only S3.');
  const form = await readForm(request, body);
  entry.receivedBytes = form.length;
  const { format, service: signedFor } = present(protocol, 'the protocol of a query call');
  if (format !== 'query') throw unsupportedService(request);
  const target = parseTarget(request.url ?? '/');
  const queryAt = target.raw.indexOf('?');
  const parameters = parseForms(queryAt < 0 ? '' : target.raw.slice(queryAt + 1), form.toString('latin1'));
  refuseMinioSts(parameters);
  const action = actionOf(parameters, signedFor);
  entry.operation = action.name;
  const authentication = await authenticate({ request, target, form }, action, verifier);
  if (authentication.kind === 'signed') {
    entry.account = authentication.credential.accountId;
    entry.principal = authentication.credential.principalArn;
  }
  return { operation: operationOf(action, parameters), target, authentication };
}

function unsupportedService({ method = 'GET', url = '/', headers }: IncomingMessage): S3Error {
  const action = headers['x-amz-target'];
  const name = action === undefined ? `this service (${method} ${shownPath(url)})` : shown(String(action));
  return new S3Error(
    'InvalidAction',
    `Predastore does not support ${name}. It serves S3 and parts of S3 Control, STS and IAM.`,
  );
}

/** The beginning of a path, for a message. The query is left out, because it may have a signature. */
export function shownPath(url: string): string {
  return url.replace(/\?.*/, '').split('/', PATH_SEGMENTS_SHOWN_MAX).map(shown).join('/');
}

/** The most that `readQueryCall` reads of this request. */
export function formLengthOf({ headers }: IncomingMessage): number {
  if (headers['transfer-encoding'] !== undefined) return FORM_BYTES_MAX;
  return Math.min(Number(headers['content-length'] ?? 0), FORM_BYTES_MAX);
}

async function readForm({ headers }: IncomingMessage, body: SocketBody): Promise<Buffer> {
  const tooLarge = (cause?: unknown): S3Error =>
    new S3Error('ValidationError', `The request is larger than ${FORM_BYTES_MAX} bytes.`, {}, cause);
  if (Number(headers['content-length']) > FORM_BYTES_MAX) throw tooLarge();
  try {
    return await collect(body, FORM_BYTES_MAX);
  } catch (error) {
    throw error instanceof RangeError ? tooLarge(error) : error;
  }
}

function actionOf(parameters: ReadonlyMap<string, string>, signedFor: QueryService): Action {
  const name = parameters.get('Action') ?? '';
  const version = parameters.get('Version');
  if (isOperationName(name)) {
    const service = [STS, IAM].find(({ actions }) => name in actions);
    if (service !== undefined && [undefined, service.version].includes(version)) return { service, name };
  }
  const problem =
    name === ''
      ? 'The request has no Action parameter.'
      : `Could not find operation ${shown(name)} for version ${shown(version ?? signedFor.version)}.`;
  const supported = Object.keys(signedFor.actions).join(', ');
  throw new S3Error(
    'InvalidAction',
    `${problem} Of ${signedFor.name.toUpperCase()}, Predastore supports: ${supported}.`,
  );
}

async function authenticate(
  { request, target, form }: { request: IncomingMessage; target: RequestTarget; form: Buffer },
  { service, name }: Action,
  verifier: SignatureVerifier,
): Promise<Authentication> {
  if (service.actions[name]?.unsigned === true) return { kind: 'anonymous', payload: UNSIGNED_PAYLOAD };
  const headers = signedHeaders(request.rawHeaders);
  const claimed = target.query.get('X-Amz-Content-Sha256') ?? headers.get('x-amz-content-sha256');
  // Some presigners leave the body out of the signature. That is safe only if there is none.
  const payload = form.length === 0 && claimed === UNSIGNED_PAYLOAD ? claimed : hash('sha256', form, 'hex');
  const received = { method: request.method ?? 'GET', target: target.raw, headers };
  const authentication = await verifier.authenticateQuery(received, target.query, {
    service: service.name,
    payload,
    heldMs: heldMsOf(request),
  });
  if (authentication.kind === 'anonymous') throw new S3Error('MissingAuthenticationToken');
  return authentication;
}

function operationOf({ service, name }: Action, parameters: ReadonlyMap<string, string>): Operation {
  return {
    name,
    handle: async (request) => {
      if (operations[name].returnsSecret === true && !request.isSecure && !request.allowsPlainKeys)
        throw deniedBecause(`${name} returns a secret, so it is served over HTTPS only.`);
      const { result } = await request.callAt(undefined, name, requestOf(name, parameters));
      return queryReply(service, name, result, request.context.requestId);
    },
  };
}
