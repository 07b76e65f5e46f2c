// The redirects of a website: all requests to another host, routing rules, and folders.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/how-to-page-redirect.html

import type { WebsiteRoutingRule, WebsiteSettings } from '../../contracts/bucket-settings.ts';
import type { GatewayReply } from '../../s3/gateway/operation.ts';

const MOVED_PERMANENTLY = 301;
const FOUND = 302;

/** The address that the visitor used. */
export interface Visit {
  readonly protocol: string;
  /** With its port. */
  readonly host: string;
  readonly key: string;
  /** As received, with its `?`; empty if there is none. */
  readonly search: string;
}

export function redirectAll(
  { HostName: host, Protocol: protocol }: NonNullable<WebsiteSettings['RedirectAllRequestsTo']>,
  visit: Visit,
): GatewayReply {
  return redirectTo(`${protocol ?? visit.protocol}://${host}/${encodeKey(visit.key)}${visit.search}`);
}

/** The first rule that matches. Without `status`, only rules without an error condition can. */
export function redirectByRule(
  rules: readonly WebsiteRoutingRule[] | undefined,
  visit: Visit,
  status?: number,
): GatewayReply | undefined {
  const rule = rules?.find(
    ({ Condition: { KeyPrefixEquals: prefix = '', HttpErrorCodeReturnedEquals: code } = {} }) =>
      visit.key.startsWith(prefix) && code === status?.toString(),
  );
  if (rule === undefined) return undefined;
  const {
    Protocol: protocol = visit.protocol,
    HostName: host = visit.host,
    HttpRedirectCode: code,
  } = rule.Redirect;
  const path = pathAfter(rule, visit.key);
  const search = /[?#]/.test(path) ? '' : visit.search;
  return redirectTo(`${protocol}://${host}/${path}${search}`, Number(code ?? MOVED_PERMANENTLY));
}

/**
 * A replacement is part of a URL, and may hold a query or a fragment (`#!/`). The rest of the key is encoded.
 */
function pathAfter({ Condition: condition, Redirect: redirect }: WebsiteRoutingRule, key: string): string {
  const { ReplaceKeyWith: whole, ReplaceKeyPrefixWith: prefix } = redirect;
  if (whole !== undefined) return whole;
  if (prefix === undefined) return encodeKey(key);
  return prefix + encodeKey(key.slice(condition?.KeyPrefixEquals?.length ?? 0));
}

export function redirectToFolder({ key, search }: Visit): GatewayReply {
  // A browser would take the rest of `//name/` for another host.
  return redirectTo(`/${encodeKey(key).replace(/^\//, '%2F')}/${search}`, FOUND);
}

export function redirectTo(location: string, status = MOVED_PERMANENTLY): GatewayReply {
  return { status, headers: { Location: percentEncoded(location, /[^!-~]+/g) } };
}

function encodeKey(key: string): string {
  return percentEncoded(key, /[^\w\-.~/!$'()*,:;=@]+/g);
}

/** Unlike `encodeURI`, this does not throw for a lone surrogate in a stored rule. */
function percentEncoded(text: string, unsafe: RegExp): string {
  return text.replace(unsafe, (run) => Buffer.from(run).toString('hex').toUpperCase().replace(/../g, '%$&'));
}
