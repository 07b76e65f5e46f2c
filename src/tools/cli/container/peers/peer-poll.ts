// Lets containers with empty volumes find out which of their peers have a node.
//
// A container with an empty volume says so at `/-/readyz`, with a certificate of the cluster CA for its own
// name. A name that still points at an earlier address, where another program may listen, therefore never
// passes for an empty volume.

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { isIP } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemCodeOf } from '../../../../base/core/errors.ts';
import { resolveAll, resolveHost } from '../../../../base/platform/host-addresses.ts';
import type { Runtime } from '../../../../base/platform/runtime.ts';
import { ensureCertificates } from '../../../../net/pki/certificates.ts';
import { openS3Authority, pemOf } from '../../../../net/pki/s3-authority.ts';
import { listenWhileWaiting } from '../../../../s3/gateway/waiting-listener.ts';
import { probeEndpoint, READY_PATH } from '../../local/endpoint-probe.ts';
import { joinHostPort } from '../../../../base/core/host-port.ts';

/** Begins the reason of `/-/readyz`. Peers of other releases compare it, so it must not change. */
const EMPTY_VOLUME = 'the volume holds no node yet';

export interface PeerGroup {
  /** The name of this container. */
  readonly address: string;
  /** The S3 port of every peer. */
  readonly port: number;
  /** The names of the containers. Only the first one may create the cluster. */
  readonly peers: readonly string[];
  /** A name with the address of every running container, including any that `peers` lacks. */
  readonly service?: string | undefined;
}

export interface PeerReport {
  readonly host: string;
  /** `occupied`: something other than an empty peer answers. `unknown`: nothing answers. */
  readonly state: 'empty' | 'occupied' | 'unknown';
}

export interface PeerPoll {
  /** Asks every peer but this container. */
  ask(): Promise<readonly PeerReport[]>;
  /** Answers the peers until the returned function is called. */
  answer(reason: () => string): Promise<() => Promise<void>>;
}

export async function openPeerPoll(
  group: PeerGroup,
  clusterKey: Uint8Array,
  runtime: Pick<Runtime, 'clock' | 'random'>,
): Promise<PeerPoll> {
  const { address, port, peers, service } = group;
  const authority = await openS3Authority(clusterKey);
  const ca = [pemOf(authority.certificate)];
  const directory = await mkdtemp(join(tmpdir(), 'predastore-peers-'));
  const hosts = service === undefined ? [address] : [address, service];
  const tls = await ensureCertificates({ ...runtime, directory, hosts, authority })
    .then(async ({ certFile, keyFile }) => ({ cert: await readFile(certFile), key: await readFile(keyFile) }))
    .finally(() => rm(directory, { recursive: true }));

  const listening = await resolveHost(address);

  const probe = async (host: string, names: readonly string[]): Promise<PeerReport> => {
    const endpoint = `https://${joinHostPort({ host, port })}`;
    const outcome = await probeEndpoint({ endpoint, path: READY_PATH, ca, names });
    if (outcome.kind === 'silent') return { host, state: 'unknown' };
    const isEmpty = outcome.kind === 'answer' && outcome.body.startsWith(EMPTY_VOLUME);
    return { host, state: isEmpty ? 'empty' : 'occupied' };
  };
  const probeService = async (name: string): Promise<readonly PeerReport[]> => {
    const [all, own] = await Promise.all([addressesOf(name), addressesOf(address)]);
    // A list without this container is outdated, and may lack others too.
    if (!all.includes(listening)) return [{ host: name, state: 'unknown' }];
    // A container listens on only one of its addresses.
    const others = all.filter((one) => isIP(one) === isIP(listening) && !own.includes(one));
    return Promise.all(others.map((one) => probe(one, [name])));
  };
  return {
    ask: async () => {
      const named = Promise.all(peers.filter((peer) => peer !== address).map((peer) => probe(peer, [])));
      return (await Promise.all([named, service === undefined ? [] : probeService(service)])).flat();
    },
    answer: (reason) =>
      listenWhileWaiting({
        host: listening,
        port,
        tls,
        clock: runtime.clock,
        reason: () => `${EMPTY_VOLUME}: ${reason()}`,
      }),
  };
}

/** Empty while the name does not resolve. */
export async function addressesOf(name: string): Promise<readonly string[]> {
  return (await ifResolved(resolveAll(name))) ?? [];
}

/** Undefined if the lookup fails. */
export async function ifResolved<Found>(lookup: Promise<Found>): Promise<Found | undefined> {
  try {
    return await lookup;
  } catch (error) {
    if (/^(ENOTFOUND|EAI_)/.test(systemCodeOf(error) ?? '')) return undefined;
    throw error;
  }
}
