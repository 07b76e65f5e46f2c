// Lets a node ask the processes that run the NATS servers from which addresses an access key is logged in. A
// request that names no address has come from one of them (docs/internals/decisions/0050-nats-logins.md).
//
// Invariant: the addresses count only if the node's own server, and every server that an answering one has a
// route to, has answered after the request arrived. A server that is down has no routes and is not needed.

import { fields, list, text, type TypeOf } from '../../../contracts/stored-fields.ts';
import type { BusConnection } from '../connection.ts';
import { json, PeerEndpoint, plainText, type Subscription } from '../peer-endpoint.ts';

/** With more on one server, the addresses count as unknown. */
const ADDRESSES_MAX = 512;

/** `addresses` is absent if they are not known. `routes` has the ids of other servers. */
const answerFields = fields({ routes: list(text) }, { addresses: list(text) });

/** The request is an access key id, and the last token of the subject is the id of a server. */
const ADDRESSES = new PeerEndpoint<string, TypeOf<typeof answerFields>>({
  subject: 's3.logins.addresses',
  request: plainText,
  reply: json(answerFields),
  timeoutMs: 2_000,
});

interface Server {
  /** It changes when the server restarts. */
  readonly id: string;
  listRoutes(server: string): Promise<readonly { readonly to: string }[]>;
}

export function serveLoginAddresses(
  connection: Pick<BusConnection, 'subscribe'>,
  server: Server,
  logins: { addressesOf(accessKeyId: string): readonly string[] | undefined },
): Subscription {
  return ADDRESSES.at('*').serve(connection, async (accessKeyId, { subject }) => {
    if (!subject.endsWith(`.${server.id}`)) return undefined;
    const routes = [...new Set((await server.listRoutes(server.id)).map(({ to }) => to))];
    const addresses = logins.addressesOf(accessKeyId);
    return addresses === undefined || addresses.length > ADDRESSES_MAX ? { routes } : { routes, addresses };
  });
}

/** Undefined if a server does not answer, as one of an earlier release does not. */
export async function askLoginAddresses(
  connection: Pick<BusConnection, 'ask' | 'nats'>,
  accessKeyId: string,
): Promise<readonly string[] | undefined> {
  const [asked, found] = [new Set<string>(), new Set<string>()];
  const ask = async (server: string): Promise<boolean> => {
    if (asked.has(server)) return true;
    asked.add(server);
    const answer = await ADDRESSES.at(server).askIfReachable(connection, accessKeyId);
    if (answer?.addresses === undefined) return false;
    for (const address of answer.addresses) found.add(address);
    return (await Promise.all(answer.routes.map(ask))).every(Boolean);
  };
  const own = connection.nats.info?.server_id;
  return own !== undefined && (await ask(own)) ? [...found] : undefined;
}
