// Delays the start of a container until the name service has its new address.
//
// Nodes resolve the names of their peers at every attempt to connect, with two exceptions. A node binds the
// address of its own name once. And a NATS server never retries a route whose name has led to the server
// itself, as it does for a while when a container gets the earlier address of a peer.

import { resolveHost } from '../../../../base/platform/host-addresses.ts';
import { RepeatedNotice } from '../../../../base/platform/repeated-notice.ts';
import type { Runtime } from '../../../../base/platform/runtime.ts';
import { findAddressProblem } from '../../../../cluster/free-addresses.ts';
import { addressesOf, ifResolved, type PeerGroup } from './peer-poll.ts';

const POLL_MS = 1_000;
const NOTICE_INTERVAL_MS = 30_000;
/** The name of a peer that is lost may never be corrected. */
const PEER_WAIT_MS = 60_000;

export async function untilNamesAreCurrent(
  { address, peers }: PeerGroup,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Promise<void> {
  const notice = new RepeatedNotice(NOTICE_INTERVAL_MS);
  const peersEndMs = clock.monotonicMs() + PEER_WAIT_MS;
  for (;;) {
    const others = clock.monotonicMs() < peersEndMs ? peers.filter((peer) => peer !== address) : [];
    const reason = await outdatedName(address, others);
    if (reason === undefined) return;
    if (notice.isDue(reason, clock.monotonicMs())) logger.warn('waiting for the name service', { reason });
    await clock.sleep(POLL_MS);
  }
}

async function outdatedName(address: string, others: readonly string[]): Promise<string | undefined> {
  const [host, ...theirs] = await Promise.all([ifResolved(resolveHost(address)), ...others.map(addressesOf)]);
  const remedy = 'If this lasts, check PREDASTORE_ADDRESS';
  if (host === undefined) return `${address} does not resolve. ${remedy}`;
  if ((await findAddressProblem([{ host, port: 0, protocol: 'tcp', what: 'the node' }])) !== undefined)
    return `${address} resolves to ${host}, which is not an address of this container. ${remedy}`;
  const stale = others.find((_, at) => theirs[at]?.includes(host));
  return stale && `${stale} still resolves to ${host}, which is now the address of this container`;
}
