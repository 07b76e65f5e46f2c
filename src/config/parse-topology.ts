// Parses the erasure code (`[rs]`) and the nodes. Nodes have two notations: `[[db]]` and `[[storage]]`, or
// `[[host]]` with `[[host.node]]`.
//
// Invariants (check-topology.ts enforces 2 and 3):
//   1. An id names one node: `[[db]]` and `[[storage]]` entries with the same id describe the same node.
//   2. No two shard or NATS listeners of the cluster share an address and port.
//   3. There are at least K + M storage nodes.

import { RING_WEIGHT_MAX, SHARDS_MAX } from '../core/limits.ts';
import { NODE_ID_MAX, nodeId } from '../core/ids.ts';
import { dialHost, listenHost } from './address.ts';
import type { ErasureConfig, NatsServerConfig, NodeConfig, NodeLocations, StorageConfig } from './config.ts';
import { PORT_BOUNDS, refuseConfig, type Section } from './section.ts';

/** NATS by custom: clients on 4222, routes on 6222. A cluster port that is not named keeps that distance. */
const CLUSTER_PORT_DISTANCE = 2000;
/** Where Spinifex expects S3. */
const S3_PORT_DEFAULT = 8443;
const ID_BOUNDS = { min: 1, max: NODE_ID_MAX };
/**
 * The id of a further blob node of a host is this and its id in the file: neither new hosts nor new lines
 * change it.
 */
const FURTHER_BLOB_IDS = 10_000;
const PEER_ID = /^[0-9a-f]{64}$/;

/** What a node may be made of while it is being read. */
interface Draft {
  id: number;
  host?: string;
  storage?: StorageConfig;
  natsServer?: NatsServerConfig;
  gateway?: { host: string; port: number };
  locations: NodeLocations;
  /** The node whose process runs this one too. */
  runBy?: number;
}

/** Where the S3 endpoint of a node is, as far as `[s3]` says. */
export interface EndpointDefaults {
  readonly host: string | undefined;
  readonly port: number | undefined;
  /** For endpoints without an address of their own. */
  readonly bindHost?: string | undefined;
}

export function parseErasure(root: Section): ErasureConfig {
  const rs = root.section('rs');
  const dataShards = rs.integer('data', { min: 1, max: SHARDS_MAX });
  const parityShards = rs.integer('parity', { min: 0, max: SHARDS_MAX });
  const all = dataShards + parityShards;
  if (all > SHARDS_MAX) {
    rs.refuse('parity', `data + parity is ${all}, more than ${SHARDS_MAX}`, 'Lower one of them.');
  }
  if (parityShards === 0 && dataShards > 1) {
    const problem = 'is 0 while data is above 1: one lost node would lose everything';
    rs.refuse('parity', problem, 'Use parity of at least 1, or data = 1 with parity = 0.');
  }
  const degraded = rs.boolean('degraded_writes', true);
  const bounds = degraded ? { min: dataShards, max: all } : { min: all, max: all };
  const usual = parityShards >= 2 ? dataShards + 1 : dataShards;
  const writeFloor = rs.integer('write_floor', bounds, degraded ? usual : all);
  rs.finish();
  return { dataShards, parityShards, writeFloor };
}

/** Every node of the file, ordered by id. */
export function parseNodes(root: Section, endpoint: EndpointDefaults): readonly NodeConfig[] {
  const hosts = root.sections('host');
  const servers = root.sections('db');
  const stores = root.sections('storage');
  if (hosts.length > 0 && servers.length + stores.length > 0) {
    root.refuse('host', 'conflicts with [[db]] or [[storage]]', 'Describe the nodes in one of the two ways.');
  }
  const drafts =
    hosts.length > 0
      ? parseHosts(hosts, endpoint.bindHost)
      : parseServersAndStores(servers, stores, endpoint);
  return [...drafts.values()].sort((a, b) => a.id - b.id).map((draft) => complete(draft));
}

function complete(draft: Draft): NodeConfig {
  const { id, host, runBy, ...rest } = draft;
  const own = host ?? rest.storage?.host ?? rest.natsServer?.host;
  if (own === undefined) refuseConfig(`node ${id}`, 'has no address', 'Name one.');
  return { ...rest, id: nodeId(id), host: own, ...(runBy === undefined ? {} : { runBy: nodeId(runBy) }) };
}

function parseServersAndStores(
  servers: readonly Section[],
  stores: readonly Section[],
  endpoint: EndpointDefaults,
): ReadonlyMap<number, Draft> {
  const drafts = new Map<number, Draft>();
  for (const section of stores) {
    const id = section.integer('id', ID_BOUNDS);
    if (drafts.has(id)) section.refuse('id', `${id} is used twice`, 'Give every [[storage]] a unique id.');
    const storage = parseStorage(section);
    const host = endpoint.host ?? endpoint.bindHost ?? storage.host;
    const gateway = { host, port: endpoint.port ?? S3_PORT_DEFAULT };
    drafts.set(id, { id, storage, gateway, locations: {} });
    section.finish();
  }
  for (const section of servers) {
    const id = section.integer('id', ID_BOUNDS);
    const draft: Draft = drafts.get(id) ?? { id, locations: {} };
    if (draft.natsServer !== undefined)
      section.refuse('id', `${id} is used twice`, 'Give every [[db]] a unique id.');
    draft.natsServer = parseNatsServer(section);
    drafts.set(id, draft);
    section.finish();
  }
  return drafts;
}

function parseStorage(section: Section): StorageConfig {
  const domain = section.optionalString('domain');
  const peerId = section.has('peer_id')
    ? section.matching('peer_id', PEER_ID, '64 lower-case hex digits')
    : undefined;
  return {
    host: dialHost(section, 'host'),
    port: section.integer('port', PORT_BOUNDS),
    weight: section.number('weight', { min: 0.01, max: RING_WEIGHT_MAX }, 1),
    ...(domain === undefined ? {} : { domain }),
    ...(peerId === undefined ? {} : { peerId }),
  };
}

function parseNatsServer(section: Section): NatsServerConfig {
  const host = dialHost(section, 'host');
  const port = section.integer('port', PORT_BOUNDS);
  const monitorPort = section.optionalInteger('monitor_port', PORT_BOUNDS);
  return {
    host,
    port,
    clusterPort: section.optionalInteger('cluster_port', PORT_BOUNDS) ?? clusterPortFor(section, port),
    ...(monitorPort === undefined ? {} : { monitorPort }),
  };
}

function clusterPortFor(section: Section, port: number): number {
  const wanted = port + CLUSTER_PORT_DISTANCE;
  if (wanted <= PORT_BOUNDS.max) return wanted;
  section.refuse('cluster_port', 'is missing', `Add it: the default, ${wanted}, is not a valid port.`);
}

/** The spelling of the Go version: a host is one process; its nodes say which parts it runs. */
function parseHosts(hosts: readonly Section[], bindHost: string | undefined): ReadonlyMap<number, Draft> {
  const drafts = new Map<number, Draft>();
  const further: Draft[] = [];
  const nodeIds = new Set<number>();
  for (const section of hosts) {
    const id = section.integer('id', ID_BOUNDS);
    if (drafts.has(id)) section.refuse('id', `${id} is used twice`, 'Give every [[host]] a unique id.');
    const addr = dialHost(section, 'addr');
    const configured = listenHost(section, 'bind_addr');
    const draft: Draft = { id, host: addr, locations: parseLocations(section) };
    const stores: Store[] = [];
    for (const node of section.sections('node')) {
      const own = node.integer('id', ID_BOUNDS);
      if (nodeIds.has(own))
        node.refuse('id', `${own} is used twice`, 'Give every [[host.node]] a unique id.');
      nodeIds.add(own);
      const port = addRole(draft, node, { addr, bindHost: bindHost ?? configured ?? addr });
      if (port !== undefined) stores.push({ id: own, port });
    }
    further.push(...addStores(draft, addr, stores));
    drafts.set(id, draft);
    section.finish();
  }
  for (const draft of further) {
    const mend = `Give hosts and their nodes ids below ${FURTHER_BLOB_IDS}.`;
    if (drafts.has(draft.id) || draft.id > NODE_ID_MAX)
      refuseConfig('[[host.node]]', `a further blob node cannot have the id ${draft.id}`, mend);
    drafts.set(draft.id, draft);
  }
  return drafts;
}

/** A blob node of a host: its id in the file, and where it listens. */
interface Store {
  readonly id: number;
  readonly port: number;
}

/**
 * The first store belongs to the host's own node; the others are returned as nodes that its process runs too.
 */
function addStores(draft: Draft, host: string, stores: readonly Store[]): readonly Draft[] {
  // They fail together: shards of one object go to other hosts first.
  const domain = stores.length > 1 ? { domain: `host-${draft.id}` } : {};
  const nodes = stores.map(({ id, port }) => ({ id, storage: { host, port, weight: 1, ...domain } }));
  const [first, ...others] = nodes;
  if (first !== undefined) draft.storage = first.storage;
  return others.map(({ id, storage }) => ({
    id: FURTHER_BLOB_IDS + id,
    runBy: draft.id,
    storage,
    locations: {},
  }));
}

/** Gives the host its part; the port is returned where that is a store, of which a host may have several. */
function addRole(
  draft: Draft,
  node: Section,
  on: { readonly addr: string; readonly bindHost: string },
): number | undefined {
  const role = node.oneOf('role', ['gate', 'meta', 'blob', ''], '');
  const port = node.integer('port', PORT_BOUNDS);
  const host = on.addr;
  const taken = { gate: draft.gateway, meta: draft.natsServer, blob: undefined, '': undefined }[role];
  if (taken !== undefined) {
    node.refuse('role', `"${role}" appears twice on one host`, 'Give the second one a [[host]] of its own.');
  }
  switch (role) {
    case 'gate':
      draft.gateway = { host: listenHost(node, 'bind_addr') ?? on.bindHost, port };
      break;
    case 'meta':
      draft.natsServer = { host, port, clusterPort: clusterPortFor(node, port) };
      break;
    case 'blob':
      break;
    case '':
      node.refuse('role', 'is missing', 'Use one of: gate, meta, blob.');
  }
  node.finish();
  return role === 'blob' ? port : undefined;
}

function parseLocations(section: Section): NodeLocations {
  const named = (key: string): string | undefined => {
    const path = section.optionalString(key);
    if (path !== undefined && !path.startsWith('/')) {
      section.refuse(key, `"${path}" is not an absolute path`, 'Start it with "/".');
    }
    return path;
  };
  const dataDirectory = named('data_dir');
  const tlsCertFile = named('tls_cert');
  const tlsKeyFile = named('tls_key');
  const encryptionKeyFile = named('encryption_key');
  return {
    ...(dataDirectory === undefined ? {} : { dataDirectory }),
    ...(tlsCertFile === undefined ? {} : { tlsCertFile }),
    ...(tlsKeyFile === undefined ? {} : { tlsKeyFile }),
    ...(encryptionKeyFile === undefined ? {} : { encryptionKeyFile }),
  };
}
