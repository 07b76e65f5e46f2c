// Tells a refused client about the proxy that has left its address in doubt.

import { S3Error } from '../../contracts/s3-errors.ts';
import type { Sender } from './sender.ts';

/** Every denial gets the hint. Otherwise forged headers would reveal which addresses a policy permits. */
export function withUnlistedProxy(error: S3Error, { doubt }: Sender): S3Error {
  const proxy = doubt?.unlistedProxy;
  if (error.code !== 'AccessDenied' || proxy === undefined) return error;
  const hint = `${proxy} forwarded the request, but is not in s3.trusted_proxies, so conditions on aws:SourceIp judge both its address and those that it reports.`;
  const { fields, headers } = error;
  return new S3Error(error.code, `${error.message.replace(/\.$/, '')}. ${hint}`, { fields, headers }, error);
}
