// Serves the operations of the console's sign-in at `POST /-/sign-in/<Operation>`, without a signature.
// Requests and replies are the declared JSON; errors are S3's XML.
//
// Invariants:
//   1. Codes and credentials travel only in bodies, which no log contains.
//   2. The redirect URI is on the host that the request was sent to. The body cannot choose another.

import { documentLimitsOf } from '../../contracts/document-limits.ts';
import type { OperationName } from '../../contracts/operations.ts';
import { deniedBecause, S3Error } from '../../contracts/s3-errors.ts';
import { jsonParameters, jsonReply } from './admin-calls.ts';
import { memoryOfDocument } from './document-memory.ts';
import type { GatewayReply, GatewayRequest, Operation } from './operation.ts';
import { readText } from './request-document.ts';

const PREFIX = '/-/sign-in/';
const NAMES = ['ListSignInProviders', 'StartSignIn', 'FinishSignIn'] as const satisfies OperationName[];

/** In a virtual-hosted request, every path is an object key. */
export function isSignInCall(url: string, hostBucket: string | undefined): boolean {
  return hostBucket === undefined && url.startsWith(PREFIX);
}

export function signInCall(method: string, url: string, hasConsole: boolean): Operation {
  const name = NAMES.find((one) => method === 'POST' && url === `${PREFIX}${one}`);
  return {
    name: name ?? 'UnknownSignIn',
    unsigned: true,
    ofOperators: true,
    handle: async (request) => {
      if (!hasConsole || request.context.origin?.endpoint !== undefined)
        throw deniedBecause('This endpoint does not serve the console.');
      if (!request.isSecure && !request.allowsPlainKeys)
        throw deniedBecause('Single sign-on is served over HTTPS only.');
      if (name === undefined)
        throw new S3Error('MethodNotAllowed', `POST to ${PREFIX} and one of ${NAMES.join(', ')}.`);
      return answer(request, name);
    },
  };
}

async function answer(request: GatewayRequest, name: (typeof NAMES)[number]): Promise<GatewayReply> {
  const body = request.upload();
  if (body.lengthBytes > documentLimitsOf(name).bytes) throw new S3Error('MaxMessageLengthExceeded');
  await request.reserve(memoryOfDocument(body.lengthBytes));
  const parameters = jsonParameters(await readText(body, 'InvalidRequest'), name);
  const origin = name !== 'ListSignInProviders' && {
    console_origin: request.url.slice(0, -request.rawTarget.length),
  };
  return jsonReply((await request.callAt(undefined, name, { ...parameters, ...origin })).result);
}
