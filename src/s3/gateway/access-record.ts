// Describes a finished request for the access logs.

import type { RequestOrigin, VpcEndpoint } from '../../base/core/request-origin.ts';
import type { HttpExchange } from './http-exchange.ts';
import type { InFlight, StoreCall } from './running-requests.ts';

/** Text from the client is raw and may contain signatures. Pass it through `redacted` before writing it. */
export interface AccessRecord {
  /** `gateway`: an HTTP request to a gateway without a view, as the node that served it saw it. */
  readonly via: 'http' | 'gateway' | 'nats' | 'lifecycle' | 'replication';
  readonly endedMs: number;
  readonly elapsedMs: number;
  readonly requestId: string;
  readonly remote: string;
  /** If it is set, `remote` is the address of the guest. */
  readonly endpoint?: VpcEndpoint | undefined;
  /** Empty for an anonymous request. */
  readonly account: string;
  readonly principal: string;
  readonly method: string;
  readonly operation: string;
  readonly bucket: string;
  readonly key: string;
  readonly status: number;
  readonly error: string;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** Characters stand for bytes if `via` is `http`. */
  readonly referer: string;
  readonly userAgent: string;
  /** Absent if the request was refused before it was authenticated, or did not use HTTP. */
  readonly origin?: RequestOrigin | undefined;
  /** Absent if the request did not reach the store. */
  readonly call?: StoreCall | undefined;
  /** Present if `via` is `http`. */
  readonly http?: HttpFacts;
}

interface HttpFacts {
  readonly target: string;
  readonly version: string;
  readonly host: string;
  readonly hostId: string;
  readonly tlsVersion: string | undefined;
}

const NO_SIGNER: Partial<StoreCall['context']> = {};

/** `ended` holds the status and the time at which the last byte was sent. */
export function accessRecordOf(
  entry: InFlight,
  { request: { headers, url = '', httpVersion }, sender, hostId }: HttpExchange,
  ended: { readonly status: number; readonly endedMs: number; readonly elapsedMs: number },
): AccessRecord {
  // A form names its signer and its key in its body, so only the call has them.
  const form = entry.operation === 'PostObject' ? entry.call : undefined;
  const {
    accountId = entry.account,
    principalArn = entry.principal,
    origin = entry.origin,
  } = form?.context ?? NO_SIGNER;
  // List every member explicitly: building an object of this size with a spread costs twenty times as much.
  return {
    via: 'http',
    endedMs: ended.endedMs,
    elapsedMs: ended.elapsedMs,
    requestId: entry.requestId,
    remote: entry.from,
    endpoint: sender.endpoint,
    account: accountId,
    principal: principalArn,
    method: entry.method,
    operation: entry.operation,
    bucket: entry.bucket,
    key: form === undefined ? entry.key : parameterOf(form, 'Key'),
    status: ended.status,
    error: entry.code,
    receivedBytes: entry.receivedBytes,
    sentBytes: entry.sentBytes,
    referer: headers.referer ?? '',
    userAgent: headers['user-agent'] ?? '',
    origin,
    call: entry.call,
    http: {
      target: url,
      version: httpVersion,
      host: headers.host ?? '',
      hostId,
      tlsVersion: sender.tlsVersion,
    },
  };
}

/** A text parameter of a call, or an empty string. */
export function parameterOf(call: Pick<StoreCall, 'parameters'> | undefined, name: string): string {
  const value = (call?.parameters as Readonly<Record<string, unknown>> | undefined)?.[name];
  return typeof value === 'string' ? value : '';
}
