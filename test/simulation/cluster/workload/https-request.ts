// Sends one signed request to the gateway of a node. A body waits for "100 Continue".

import { request } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { createSigner, type SigningIdentity } from '../../../../src/auth/signer.ts';

const PORT = 8443;

export interface HttpsAnswer {
  /** The error code and message of a failed request, or the reason why its connection broke. */
  readonly failure?: string | undefined;
  readonly bytes?: Buffer | undefined;
  readonly headers?: object | undefined;
  readonly hasSentBody: boolean;
}

interface HttpsOptions {
  readonly body?: Buffer | undefined;
  readonly method?: string;
  /** The service in the scope of the signature. Only S3 takes an unsigned body. */
  readonly service?: 's3' | 'sts';
  /** Further headers. */
  readonly more?: object;
}

/** By default, with a `body` it is a PUT, and otherwise a GET. */
export async function httpsRequest(
  identity: SigningIdentity,
  host: string,
  path: string,
  { body, method = body === undefined ? 'GET' : 'PUT', service = 's3', more = {} }: HttpsOptions = {},
): Promise<HttpsAnswer> {
  const payload = service === 's3' && { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
  const unsigned = { host: `${host}:${PORT}`, ...payload, ...more };
  const signer = await createSigner(identity);
  const { headers: signed } = await signer.sign(
    { method, protocol: 'https:', hostname: host, path, headers: unsigned, body },
    { signingService: service, signingDate: new Date(Date.now()) },
  );
  const headers = { ...signed, ...(body && { expect: '100-continue', 'content-length': body.length }) };
  const outgoing = request({ host, port: PORT, method, path, headers });
  let hasSentBody = false;
  if (body === undefined) outgoing.end();
  outgoing.on('continue', () => {
    hasSentBody = true;
    outgoing.end(body);
  });
  return new Promise<HttpsAnswer>((resolve) => {
    const onError = ({ message }: Error) => resolve({ failure: message, hasSentBody });
    outgoing.on('error', onError).on('response', (response) =>
      buffer(response).then((bytes) => {
        const failure =
          response.statusCode! < 300
            ? undefined
            : String(bytes)
                .replaceAll(/(<.*?>)+/g, ' ')
                .trim();
        resolve({ failure, bytes, headers: response.headers, hasSentBody });
      }, onError),
    );
  }).finally(() => outgoing.destroy());
}
