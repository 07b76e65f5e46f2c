// Common reasons for a signature mismatch. A request that would be valid without the mistake is still
// refused, but its error names the mistake instead of suggesting a wrong secret.

import { S3Error } from '../contracts/s3-errors.ts';
import { joinHostPort } from '../base/core/host-port.ts';

type Headers = ReadonlyMap<string, string>;

const PORT = /:\d*$/;
/** The defaults of HTTPS, HTTP and this store, and the usual ports of proxies in front of S3 stores. */
const USUAL_PORTS = ['443', '80', '8443', '8080', '9000'];
/** Repeats the explanation, because the reply to a HEAD has no document. */
const HINT_HEADER = 'x-predastore-signature-hint';

/** What a client may have signed if it omits the port from the host, or a proxy changes the port. */
export function hostsWithOtherPort(headers: Headers): readonly string[] {
  const host = headers.get('host') ?? '';
  const name = host.replace(PORT, '');
  const forwarded = /^\d{1,5}$/.exec(headers.get('x-forwarded-port') ?? '') ?? [];
  const hosts = new Set([
    name,
    ...[...forwarded, ...USUAL_PORTS].map((port) => joinHostPort({ host: name, port })),
  ]);
  hosts.delete(host);
  return [...hosts];
}

export function wrongPort(signedHost: string, headers: Headers): string {
  const received = headers.get('host') ?? '';
  return `Only the port differs: the request was signed for the host "${signedHost}" and arrived with "${received}". The client must sign the Host header as it sends it, and proxies must not change it.`;
}

export function unknownDomain(bucket: string, domain: string): string {
  return `The request was signed for the bucket "${bucket}" in its host name, but "${domain}" is not in [s3] domains. Use path style, or ask the operator to add the domain.`;
}

/** The same error with an explanation after AWS's message. */
export function explained({ code, message, fields }: S3Error, explanation: string): S3Error {
  return new S3Error(code, `${message} ${explanation}`, { fields, headers: { [HINT_HEADER]: explanation } });
}
