// Names the subjects of a login: a NATS connection that has authenticated with an access key or a session
// (docs/internals/decisions/0050-nats-logins.md).
//
// NATS does not tell a subscriber who published a message. Each subject of a login therefore contains its
// access key id, and the server's permissions keep everyone else away from it. A request subject may
// also contain the client's address, because a connection is permitted only the address that it comes from.
//
// Invariant: all these subjects are below `s3.` and outside `s3.io.`. No shared key may publish or subscribe
// to them, and no node accepts them as the reply subject of another caller (`isReplySubject`).

/** The ids that fit a subject. Only the id of a configured key can contain a dot, and none contains `~`. */
export const LOGIN_ID = /^[A-Za-z0-9._@+-]{3,128}$/;
/** A node's end of a body stream is `s3.streams.<node>.<random>.<login>.<number>`. */
export const LOGIN_STREAMS = 's3.streams';

const REQUESTS = 's3.as.';
const INBOXES = 's3.inbox.';
const OPERATIONS = 's3.';
/** No id contains it. */
const BEFORE_ADDRESS = '=';

/** The buckets of its own account whose events a login receives. */
export interface EventGrant {
  readonly kind: 'only' | 'except';
  readonly buckets: readonly string[];
}

export interface LoginPermissions {
  readonly pub: { readonly allow: string[] };
  readonly sub: { readonly allow: string[]; readonly deny: string[] };
}

/** The token that stands for an access key id in subjects. The parameters called `login` are such tokens. */
export function loginOf(accessKeyId: string): string {
  return accessKeyId.replaceAll('.', '~');
}

export function accessKeyIdOfLogin(login: string): string {
  return login.replaceAll('~', '.');
}

/** `s3.putobject` becomes `s3.as.<login>.putobject`. */
export function requestSubjectOf(login: string, operationSubject: string): string {
  return `${REQUESTS}${login}.${operationSubject.slice(OPERATIONS.length)}`;
}

/** `<login>=192~0~2~1`, which a request subject may have in place of the login. */
export function withAddress(login: string, address: string): string {
  return login + BEFORE_ADDRESS + address.replaceAll('.', '~');
}

/** The address in a login's request subject. */
export function addressIn(subject: string): string | undefined {
  return subject.split('.', 3)[2]?.split(BEFORE_ADDRESS)[1]?.replaceAll('~', '.');
}

export function inboxPrefixOf(login: string): string {
  return INBOXES + login;
}

/** The login that a request subject or an inbox belongs to; undefined for any other subject. */
export function ownerOf(subject: string): string | undefined {
  if (!subject.startsWith(REQUESTS) && !subject.startsWith(INBOXES)) return undefined;
  return subject.split('.', 3)[2]?.split(BEFORE_ADDRESS, 1)[0];
}

/** The login that has published a request or a message of a body stream. */
export function publisherOf(subject: string): string {
  return ownerOf(subject) ?? subject.split('.', 5)[4] ?? '';
}

/**
 * `s3.account.<account>.events.photos`, which the kind of the event follows. With the owner in the subject, a
 * permission does not extend to a bucket that another account creates under the same name.
 */
export function accountEventsOf(account: string, bucket: string): string {
  return `s3.account.${account}.events.${bucket.replaceAll('.', '_')}`;
}

export function permissionsOf(
  login: string,
  account: string,
  events: EventGrant,
  address: string | undefined,
): LoginPermissions {
  const senders = address === undefined ? [login] : [login, withAddress(login, address)];
  const named = events.buckets.map((bucket) => `${accountEventsOf(account, bucket)}.*`);
  const [allow, deny] = events.kind === 'only' ? [named, []] : [[accountEventsOf(account, '>')], named];
  return {
    pub: { allow: [...senders.map((sender) => `${REQUESTS}${sender}.*`), `${LOGIN_STREAMS}.*.*.${login}.>`] },
    sub: { allow: [`${inboxPrefixOf(login)}.>`, ...allow], deny },
  };
}
