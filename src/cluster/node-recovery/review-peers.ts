// Asks the running nodes of a cluster for its layout and for the state of its metadata.

import { connectBus, probeLogin, type Bus, type BusConnection } from '../../net/bus/connection.ts';
import { replaces } from '../layout/cluster-layout.ts';
import { localConfig } from '../layout/local-config.ts';
import { natsNodes, storageNodes, type Config } from '../../contracts/config/config.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import { messageOf } from '../../base/core/errors.ts';
import { nodeId, type NodeId } from '../../base/core/ids.ts';
import { LAYOUT } from '../members/layout-exchange.ts';
import { greetingAt } from '../nats-server/port-probes.ts';
import { busOptionsOf } from '../nats-server/start-bus.ts';
import { askReport, askStream } from './recovery-peers.ts';
import { isServed, type NodeReport, type StreamFacts } from './recovery-rules.ts';
import { refusal, type Review } from './review.ts';
import type { PeerAddress } from '../../net/transport/transport.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

export interface ReviewedPeers {
  readonly layout: ClusterRecord | undefined;
  readonly reports: readonly NodeReport[];
  /** The stream, if another node serves from it. */
  readonly served: StreamFacts | undefined;
}

export async function reviewPeers(review: Review, known: ClusterRecord | undefined): Promise<ReviewedPeers> {
  const self = review.settings.node.id;
  let layout = known;
  const connected = await connect(review, configOf(review, layout));
  try {
    const connection = connected?.bus.control;
    if (connection !== undefined && connected?.owner !== undefined) {
      layout = newerLayout(review, known, await askLayout(connection, connected.owner));
    }
    const ids = storageNodes(configOf(review, layout)).map(({ id }) => id);
    const answers =
      connection === undefined ? [] : await Promise.all(ids.map((id) => askReport(connection, id)));
    const reports = answers.filter((report) => report !== undefined);
    if (reports.some(({ id }) => id === self))
      throw refusal(`node ${self} is running, here or on another machine`, 'Stop it first');
    const stream = connection && (await streamOf(review, connection));
    const serves =
      stream && isServed(stream, reports) && (await hasQuorum(configOf(review, layout), reports));
    return { layout, reports, served: serves === true ? stream : undefined };
  } finally {
    await connected?.bus.close();
  }
}

/** A leader that has lost its followers still describes the stream until it steps down. */
async function hasQuorum(config: Config, reports: readonly NodeReport[]): Promise<boolean> {
  const running = await Promise.all(
    natsNodes(config).map(
      async ({ id, natsServer: { host, port } }) =>
        reports.some((report) => report.id === id) || (await greetingAt(host, port)) !== undefined,
    ),
  );
  return running.length === 0 || running.filter(Boolean).length > running.length / 2;
}

export function configOf(
  { settings: { config, node }, directory }: Review,
  layout: ClusterRecord | undefined,
): Config {
  return layout === undefined ? config : localConfig(config, layout, node.id, directory);
}

/** `owner` is the node whose embedded server answered. */
async function connect(review: Review, config: Config): Promise<{ bus: Bus; owner?: NodeId } | undefined> {
  const { keys, options, runtime, settings, found } = review;
  const name = `predastore-${settings.node.id} recover`;
  const loginFor = (inForce: Config): ReturnType<typeof busOptionsOf> =>
    busOptionsOf(
      { config: inForce, masterKey: keys.clusterKey, role: 'node', name, connectTimeoutMs: 0 },
      runtime,
    );
  if (config.nats.urls.length > 0) {
    const login = await loginFor(config);
    if ((await probeLogin(login)) === 'accepted') return { bus: await connectBus(login) };
    found.push(`no external NATS server that accepts this node at ${config.nats.urls.join(', ')}`);
    return undefined;
  }
  const members = natsNodes(config).filter(({ id }) => id !== settings.node.id);
  const addresses: readonly PeerAddress[] = [
    ...options.peers,
    ...members.map(({ natsServer }) => natsServer),
  ];
  for (const { host, port } of addresses) {
    const [, owner] = /^predastore-(\d+)/.exec((await greetingAt(host, port))?.serverName ?? '') ?? [];
    if (owner === undefined) continue;
    // Without a layout the file may list no server, and the address decides whether it uses TLS.
    const server = { ...settings.node, natsServer: { host, port, clusterPort: port } };
    const login = await loginFor({ ...config, nodes: [...config.nodes, server] });
    const atServer = { ...login, servers: [`nats://${joinHostPort({ host, port })}`] };
    const outcome = await probeLogin(atServer);
    if (outcome === 'accepted') return { bus: await connectBus(atServer), owner: nodeId(Number(owner)) };
    if (outcome === 'refused')
      throw refusal(
        `the node at ${joinHostPort({ host, port })} does not accept the key in ${keys.clusterKeyFile}`,
        'Restore the key file of its cluster, or check the address',
      );
  }
  return undefined;
}

/** Undefined if the cluster has no record. Its members do not answer then. */
async function askLayout(connection: BusConnection, member: NodeId): Promise<ClusterRecord | undefined> {
  const record = await LAYOUT.at(member).askIfReachable(connection, null);
  return record ? { v: 1, ...record } : undefined;
}

function newerLayout(
  { settings }: Review,
  known: ClusterRecord | undefined,
  theirs: ClusterRecord | undefined,
): ClusterRecord | undefined {
  if (theirs === undefined) return known;
  const ours = settings.config.clusterId ?? known?.id;
  if (ours === undefined || theirs.id === ours) return replaces(theirs, known) ? theirs : known;
  throw refusal(
    `the node that answered is of cluster ${theirs.id}, but this is cluster ${ours}`,
    'Check --peer',
  );
}

function streamOf({ found }: Review, connection: BusConnection): Promise<StreamFacts | undefined> {
  return askStream(connection).catch((error: unknown) => {
    found.push(`no answer from JetStream (${messageOf(error)})`);
    return undefined;
  });
}
