// Serves the admin API (`s3.admin.*` on NATS) at `POST /-/admin/<Operation>`, for operators who have an
// access key but no NATS connection. Requests and replies are the declared JSON; errors are S3's XML.
//
// Invariants:
//   1. Only a Signature Version 4 in the headers is accepted, and it covers the body. A presigned URL, a
//      version 2 signature or a public bucket grants no access here.
//   2. The host authorizes callers (`mayOperate`). Without that callback, every call is denied.
//   3. Each requested change is logged before it is sent, without any part of the body.

import type { Logger } from '../../base/platform/log.ts';
import { selectAction } from '../../contracts/admin-actions.ts';
import { documentLimitsOf, jsonExcessOf } from '../../contracts/document-limits.ts';
import { isOperationName, operations, type OperationName } from '../../contracts/operations.ts';
import { deniedBecause, invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { present } from '../../base/core/assert.ts';
import { bodyOf } from '../../base/core/body.ts';
import { nodeId, NODE_ID_MAX, type NodeId } from '../../base/core/ids.ts';
import { repeatedNameIn } from '../../base/core/json-names.ts';
import { isObject } from '../../contracts/stored-fields.ts';
import type { GatewayReply, GatewayRequest, Operation } from './operation.ts';
import type { RequestContext } from './s3-client.ts';

const OPERATORS_PREFIX = '/-/admin/';
const SUBJECTS = 's3.admin.';
const SIGNED_BODY = /^[0-9a-f]{64}$/i;

/** Whether the signer of a request may call this admin operation. */
export type OperatorCheck = (context: RequestContext, operation: string) => Promise<boolean>;

interface AdminOptions {
  readonly mayOperate?: OperatorCheck;
  readonly logger: Logger;
}

/** The operation that a path below OPERATORS_PREFIX names. */
export function adminCall(method: string, url: string, { mayOperate, logger }: AdminOptions): Operation {
  const name = url.slice(OPERATORS_PREFIX.length).split('?', 1)[0] ?? '';
  const isKnown = method === 'POST' && isOperationName(name) && operations[name].subject.startsWith(SUBJECTS);
  return {
    name: isKnown ? name : 'UnknownAdmin',
    ofOperators: true,
    handle: async (request) => {
      requireProof(request);
      if ((await mayOperate?.(request.context, name)) !== true)
        throw deniedBecause('This access key does not operate the cluster.');
      if (!isKnown) throw new S3Error('MethodNotAllowed', `There is no POST ${OPERATORS_PREFIX}${name}.`);
      return answer(request, name, logger);
    },
  };
}

/** In a virtual-hosted request, every path is an object key. */
export function isAdminCall(url: string, hostBucket: string | undefined): boolean {
  return hostBucket === undefined && url.startsWith(OPERATORS_PREFIX);
}

function requireProof({ authentication, isSecure, allowsPlainKeys }: GatewayRequest): void {
  if (authentication.kind !== 'signed' || authentication.presigned || authentication.version === 2)
    throw deniedBecause('Operators sign the headers of their requests, with Signature V4.');
  if (!SIGNED_BODY.test(authentication.payload))
    throw deniedBecause('The signature has to cover the body: x-amz-content-sha256.');
  // Replies may contain secrets, so the rule for SSE-C requests applies.
  if (!isSecure && !allowsPlainKeys) throw deniedBecause('The admin API is served over HTTPS only.');
}

async function answer(request: GatewayRequest, name: OperationName, logger: Logger): Promise<GatewayReply> {
  const parameters = jsonParameters(await request.text(name, 'InvalidRequest'), name);
  const node = nodeIn(request.query);
  const { queueGroup, readOnly } = operations[name];
  // A gateway without storage sends the call to all nodes, and each of them would apply the change.
  if (node === undefined && queueGroup === undefined && !readOnly && Object.keys(parameters).length > 0)
    throw invalidRequest('This operation applies to one node: name one with ?node=ID.');
  logChange(logger, request.context, name, parameters);
  return jsonReply((await request.callAt(node, name, parameters)).result);
}

function logChange(
  logger: Logger,
  context: RequestContext,
  operation: OperationName,
  parameters: object,
): void {
  const { actions } = operations[operation];
  const { name: action, effect } = selectAction(
    present(actions, 'the actions of an admin operation'),
    parameters,
  );
  if (effect === 'read') return;
  const fields = { operation, principal: context.principalArn, from: context.origin?.sourceIp, action };
  logger.info('an operator requested an administrative change over HTTP', fields);
}

export function jsonReply(result: unknown): GatewayReply {
  const text = Buffer.from(JSON.stringify(result));
  const headers = {
    'Content-Type': 'application/json',
    'Content-Length': String(text.length),
    'Cache-Control': 'no-store',
  };
  return { status: 200, headers, stream: bodyOf(text) };
}

export function jsonParameters(document: string, name: OperationName): object {
  if (document === '') return {};
  const excess = jsonExcessOf(Buffer.from(document), documentLimitsOf(name));
  if (excess !== undefined) throw invalidRequest(`The body ${excess}.`);
  const repeated = repeatedNameIn(document);
  if (repeated !== undefined) throw invalidRequest(`The body has the name ${repeated} twice in one object.`);
  try {
    const parameters: unknown = JSON.parse(document);
    if (isObject(parameters)) return parameters;
  } catch {
    // The error of the parser quotes the body, which may contain a secret.
    throw invalidRequest('The body is not JSON.');
  }
  throw invalidRequest('The body has to be a JSON object.');
}

function nodeIn(query: ReadonlyMap<string, string>): NodeId | undefined {
  const text = query.get('node');
  if (text === undefined) return undefined;
  if (!/^[1-9]\d{0,4}$/.test(text) || Number(text) > NODE_ID_MAX)
    throw invalidRequest('The node parameter must be a node id.');
  return nodeId(Number(text));
}
