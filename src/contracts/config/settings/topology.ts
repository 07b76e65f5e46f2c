// Declares the erasure code (`[rs]`) and the nodes. Nodes have two notations: `[[db]]`, `[[storage]]` and
// `[[gateway]]`, or `[[host]]` with `[[host.node]]`. `[[db]]` and `[[storage]]` entries with the same id
// describe one node. load-config.ts validates the resulting cluster.

import { NODE_ID_MAX, type NodeId, nodeId } from '../../../base/core/ids.ts';
import { RING_WEIGHT_MAX, SHARDS_MAX } from '../../../base/core/limits.ts';
import { dialHost, listenHost, PORT } from '../address.ts';
import {
  type Check,
  choice,
  flag,
  integer,
  matching,
  number,
  refuseConfig,
  repeated,
  type Section,
  table,
  text,
  type ValueOf,
  withoutUndefined,
} from '../schema.ts';

/** NATS usually serves clients on 4222 and routes on 6222. The default cluster port keeps that offset. */
export const CLUSTER_PORT_OFFSET = 2000;
/** Added to the id of a host's further blob nodes, so that neither new hosts nor new lines change it. */
const FURTHER_BLOB_IDS = 10_000;
const ID = { min: 1, max: NODE_ID_MAX, required: true } as const;
const DIAL_HOST = {
  required: true,
  check: dialHost,
  example: '"<address that other nodes connect to>"',
} as const;

/** The roles and addresses of one node. A node nearly always has its own process. */
export interface Node {
  readonly id: NodeId;
  /** The node whose process runs this one as well: a further blob node of a `[[host]]`. */
  readonly runBy?: NodeId;
  /** The address that other nodes connect to. */
  readonly host: string;
  readonly storage?: Omit<ValueOf<typeof STORAGE>, 'id' | 's3' | 'adminPort'>;
  /** `incarnation` comes from the cluster record. It gives a server that is added again a new name. */
  readonly natsServer?: Omit<ValueOf<typeof DB>, 'id'> & { readonly incarnation?: number };
  /** Where this node serves S3; absent: no gateway. */
  readonly gateway?: { readonly host: string; readonly port: number };
  /** The `admin_port`: health probes over plain HTTP. */
  readonly adminListener?: { readonly host: string; readonly port: number };
  /** The `endpoint_port` of a gate, for Spinifex's VPC endpoints. It listens on the gateway's address. */
  readonly endpointPort?: number;
  /** The meta node of a `[[host]]`, whose UDP port answers Spinifex's NodeStatus probe. */
  readonly metaRole?: { readonly id: number; readonly bindHost: string; readonly port: number };
  /** The id of its blob node in a `[[host]]`. */
  readonly blobNodeId?: number;
  /** The paths of a `[[host]]`. Flags override them. */
  readonly locations: Omit<ValueOf<typeof HOST>, 'id' | 'addr' | 'bindAddr' | 'adminPort' | 'node'> & {
    /** The `data_dir` of its blob node and of its meta node. */
    readonly shardDirectory?: string;
    readonly metadataDirectory?: string;
  };
}

export const RS = table(
  'Reed-Solomon erasure coding. `predastore rs set` overrides it and re-encodes stored objects.',
  {
    data: integer('Data shards per object.', { min: 1, max: SHARDS_MAX, required: true }),
    parity: integer(
      'Parity shards per object: the number of nodes that may fail. data + parity is at most 32.',
      { min: 0, max: SHARDS_MAX, required: true },
    ),
    degraded_writes: flag(
      'Accept writes while nodes are down. They keep their parity, with fewer data shards.',
      {
        default: true,
      },
    ),
    hinted_handoff: flag('Go version only: validated and ignored.', {
      ignored: 'a shard whose node is down always goes to the next free node, and its record says where',
    }),
    stream_range_reads: flag('Go version only: validated and ignored.', {
      ignored: 'a range is always streamed',
    }),
    // Its range depends on the other three settings.
    write_floor: {
      about: 'Write quorum: shards that must be durable before a write is acknowledged.',
      options: { defaultText: 'data, or data + 1 if parity is 2 or more' },
      parse: (value: unknown): unknown => value,
    },
  },
  ({ data, parity, degradedWrites, writeFloor: given, ...rest }, section) => {
    const all = data + parity;
    if (all > SHARDS_MAX)
      section.refuse('parity', `data + parity is ${all}, more than ${SHARDS_MAX}`, 'Lower one of them.');
    if (parity === 0 && data > 1) {
      const problem = 'is 0 while data is above 1: one lost node would lose everything';
      section.refuse('parity', problem, 'Use parity of at least 1, or data = 1 with parity = 0.');
    }
    const min = degradedWrites ? data : all;
    const fallback = defaultWriteFloor(data, parity, degradedWrites);
    const writeFloor = integer('', { min, max: all }).parse(given ?? fallback, section, 'write_floor');
    return { ...rest, dataShards: data, parityShards: parity, writeFloor, degradedWrites };
  },
);

/** With two or more parity shards, a degraded write still survives the loss of one more shard. */
export function defaultWriteFloor(data: number, parity: number, degradedWrites: boolean): number {
  if (!degradedWrites) return data + parity;
  return parity >= 2 ? data + 1 : data;
}

export const DB = table(
  'Embedded NATS servers with JetStream, one entry each. `[nats] replicas` of them replicate the metadata.',
  {
    id: integer('ID of the node that runs the server.', ID),
    host: text('Server address.', DIAL_HOST),
    port: integer('TCP port for clients, usually 4222.', { ...PORT, required: true }),
    cluster_port: integer('TCP port for routes between servers.', {
      ...PORT,
      defaultText: `port + ${CLUSTER_PORT_OFFSET}`,
    }),
    monitor_port: integer('HTTP monitoring port of nats-server, on a loopback address.', PORT),
  },
  (fields, section) => ({
    ...fields,
    clusterPort: fields.clusterPort ?? clusterPortFor(fields.port, section),
  }),
);

function clusterPortFor(port: number, section: Section): number {
  const wanted = port + CLUSTER_PORT_OFFSET;
  if (wanted <= PORT.max) return wanted;
  section.refuse('cluster_port', 'is missing', `Add it: the default, ${wanted}, is not a valid port.`);
}

export const STORAGE = table('Storage nodes, one entry each.', {
  id: integer('Node ID, 1 to 65535.', ID),
  host: text('Name, IPv4 or IPv6 address that other nodes connect to.', DIAL_HOST),
  follow_address: choice(
    'What a single machine does when it no longer has the address `host`: "subnet" takes another address in the same subnet, "any" takes any other address, and "never" waits for `host`. With "any", `[s3] host` defaults to all addresses.',
    ['subnet', 'any', 'never'],
    { defaultText: '`"never"`' },
  ),
  port: integer('Shard port: UDP with "quic", TCP with "tls".', { ...PORT, required: true }),
  weight: number('Share of the data relative to the others, 0.01 to 64.', {
    min: 0.01,
    max: RING_WEIGHT_MAX,
    default: 1,
  }),
  domain: text("Failure domain, such as a rack. An object's shards are spread across domains.", {}),
  peer_id: text('Pinned public key. The node refuses to start with a different key.', {
    check: matching(/^[0-9a-f]{64}$/, '64 lower-case hex digits'),
  }),
  s3: flag('Serve S3 over HTTP.', { defaultText: '`[s3] enabled`' }),
  admin_port: integer('HTTP port on `host` for `/healthz`, `/readyz` and `/metrics`.', PORT),
});

export const GATEWAY = table(
  'Nodes that serve S3 and store nothing, one entry each.',
  {
    id: integer('Node ID.', ID),
    host: text('Its address.', DIAL_HOST),
    port: integer('S3 port.', { ...PORT, defaultText: '`[s3] port`' }),
  },
  (fields, section) => ({ ...fields, section }),
);

/** Whether the node serves S3 and has no other role. */
export function isGatewayOnly({ gateway, storage, natsServer }: Node): boolean {
  return gateway !== undefined && storage === undefined && natsServer === undefined;
}

const absolute: Check = (file) =>
  file.startsWith('/') ? undefined : [`"${file}" is not an absolute path`, 'Start it with "/".'];

export const NODE_ROLES = ['gate', 'meta', 'blob'] as const;

const ROLE = table(
  'The roles of the host, one entry each.',
  {
    id: integer('Unique ID.', ID),
    role: choice('"gate" (S3), "meta" (NATS) or "blob" (shards).', NODE_ROLES, {
      required: true,
    }),
    port: integer('Listen port.', { ...PORT, required: true }),
    bind_addr: text('Listen address of a gate.', { check: listenHost, defaultText: "the host's bind_addr" }),
    endpoint_port: integer("A gate's port for Spinifex's VPC endpoints. It needs `tls_ca`.", PORT),
    data_dir: text('Absolute path for the shards of a blob node, or the metadata of a meta node.', {
      check: absolute,
      as: 'dataDirectory',
      defaultText: "the host's data_dir",
    }),
  },
  (fields, section) => {
    for (const key of fields.role === 'gate' ? ['data_dir'] : ['bind_addr', 'endpoint_port'])
      section.noEffect(key, `a ${fields.role} node does not use it`);
    return { ...fields, section };
  },
);

export const HOST = table(
  'The node layout of the Go version, an alternative to `db` and `storage` (docs/guide/from-go-predastore.md).',
  {
    id: integer('Node ID.', ID),
    addr: text('Address that other nodes connect to.', DIAL_HOST),
    bind_addr: text('Listen address.', { check: listenHost, defaultText: 'addr' }),
    data_dir: text('Data directory, as an absolute path.', { check: absolute, as: 'dataDirectory' }),
    tls_cert: text('Certificate chain of the S3 endpoint.', { check: absolute, as: 'tlsCertFile' }),
    tls_key: text('Private key for `tls_cert`.', { check: absolute, as: 'tlsKeyFile' }),
    tls_ca: text('CA of the client certificates on `endpoint_port`.', { check: absolute, as: 'tlsCaFile' }),
    encryption_key: text('Encryption key file.', { check: absolute, as: 'encryptionKeyFile' }),
    admin_port: integer('HTTP port on `bind_addr` for `/healthz`, `/readyz` and `/repair`.', PORT),
    node: repeated(ROLE),
  },
  (fields, section) => {
    const gate = fields.node.find(({ role }) => role === 'gate');
    if (gate?.endpointPort === undefined) section.noEffect('tls_ca', 'only endpoint_port uses it');
    else if (fields.tlsCaFile === undefined)
      section.refuse('tls_ca', 'is missing', 'Add it: endpoint_port accepts only certificates of that CA.');
    const ports = fields.node.flatMap(({ role, port }) =>
      role === 'meta' ? [port, port + CLUSTER_PORT_OFFSET] : port,
    );
    const remedy = `Choose another port. A meta node also uses its port + ${CLUSTER_PORT_OFFSET}.`;
    if (gate?.endpointPort !== undefined && ports.includes(gate.endpointPort))
      gate.section.refuse('endpoint_port', `${gate.endpointPort} is used twice on this host`, remedy);
    if (fields.adminPort !== undefined && [...ports, gate?.endpointPort].includes(fields.adminPort))
      section.refuse('admin_port', `${fields.adminPort} is used twice on this host`, remedy);
    return fields;
  },
);

interface Entries {
  readonly db: readonly ValueOf<typeof DB>[];
  readonly storage: readonly ValueOf<typeof STORAGE>[];
  readonly gateway: readonly ValueOf<typeof GATEWAY>[];
  readonly host: readonly ValueOf<typeof HOST>[];
}

/** From `[s3]`. */
interface Endpoint {
  readonly enabled: boolean;
  readonly host: string | undefined;
  readonly port: number;
}

/** Every node of the file, ordered by id. */
export function resolveNodes(entries: Entries, s3: Endpoint, root: Section): readonly Node[] {
  const { s3Host, s3Port, bindHost } = root.source.overrides;
  if (entries.host.length > 0) requireOnlyHosts(entries, root);
  refuseUnusedFollowing(entries, root);
  const nodes = nodesOfHosts(entries.host, bindHost);
  const endpointAt = (host: string, port = s3.port): Node['gateway'] => ({
    host: s3.host ?? bindHost ?? host,
    port,
  });
  for (const { id, s3: servesS3 = s3.enabled, adminPort, ...storage } of entries.storage) {
    const { host } = storage;
    const gateway = servesS3 ? endpointAt(defaultS3Host(storage)) : undefined;
    const adminListener = adminPort === undefined ? undefined : { host: bindHost ?? host, port: adminPort };
    nodes.set(id, withoutUndefined({ id: nodeId(id), host, storage, gateway, adminListener, locations: {} }));
  }
  for (const { id, ...natsServer } of entries.db)
    nodes.set(id, { id: nodeId(id), host: natsServer.host, locations: {}, ...nodes.get(id), natsServer });
  for (const { id, host, port, section } of entries.gateway) {
    const remedy = 'A gateway stores neither shards nor metadata: give it an id of its own.';
    if (nodes.has(id)) section.refuse('id', `${id} also has a [[storage]] or [[db]] entry`, remedy);
    nodes.set(id, withoutUndefined({ id: nodeId(id), host, gateway: endpointAt(host, port), locations: {} }));
  }
  return [...nodes.values()]
    .sort((a, b) => a.id - b.id)
    .map(({ gateway, ...node }) => ({
      ...node,
      ...(gateway && { gateway: { host: s3Host ?? gateway.host, port: s3Port ?? gateway.port } }),
    }));
}

/** `init` relies on this, because joining machines would inherit a wildcard in `[s3] host`. */
export function defaultS3Host(node: {
  readonly host: string;
  readonly followAddress?: string | undefined;
}): string {
  if (node.followAddress !== 'any') return node.host;
  return node.host.includes(':') ? '::' : '0.0.0.0';
}

function refuseUnusedFollowing({ storage }: Entries, root: Section): void {
  const follows = storage.some(({ followAddress = 'never' }) => followAddress !== 'never');
  if (!follows || (root.has('cluster_id') && storage.length === 1)) return;
  const problem = 'has an effect only in a file with cluster_id and one node';
  root.refuse('[[storage]] follow_address', problem, 'Remove it.');
}

function requireOnlyHosts({ db, storage, gateway }: Entries, root: Section): void {
  const remedy = 'Describe the nodes in one of the two ways.';
  if (db.length + storage.length > 0) root.refuse('host', 'conflicts with [[db]] or [[storage]]', remedy);
  if (gateway.length > 0) root.refuse('host', 'conflicts with [[gateway]]', remedy);
  const s3 = root.child('s3');
  if (s3.has('enabled'))
    s3.refuse(
      'enabled',
      'has no effect on [[host]] entries',
      'Remove it: a host serves S3 if it has a gate.',
    );
}

function nodesOfHosts(hosts: Entries['host'], bindHost: string | undefined): Map<number, Node> {
  const roleIds = new Set<number>();
  for (const { id, section } of hosts.flatMap(({ node }) => node)) {
    if (roleIds.has(id)) section.refuse('id', `${id} is used twice`, 'Give every [[host.node]] a unique id.');
    roleIds.add(id);
  }
  const nodes = new Map<number, Node>();
  const hostIds = new Set(hosts.map(({ id }) => id));
  for (const { id, addr: host, bindAddr = host, adminPort, node: roles, ...paths } of hosts) {
    const blobs = roles.filter(({ role }) => role === 'blob');
    // The blob nodes of a host fail together, so the shards of one object go to other hosts first.
    const store = { host, weight: 1, ...(blobs.length > 1 && { domain: `host-${id}` }) };
    const [first, ...further] = blobs;
    const stored = first && { storage: { ...store, port: first.port }, blobNodeId: first.id };
    const locations = { ...paths, ...directoriesOf(roles) };
    const services = servicesOf(roles, { host, bindHost: bindHost ?? bindAddr, adminPort });
    nodes.set(id, { id: nodeId(id), host, locations, ...stored, ...services });
    for (const blob of further) {
      const own = FURTHER_BLOB_IDS + blob.id;
      const remedy = `Give hosts and their nodes ids below ${FURTHER_BLOB_IDS}.`;
      if (hostIds.has(own) || own > NODE_ID_MAX)
        refuseConfig('[[host.node]]', `a further blob node cannot have the id ${own}`, remedy);
      nodes.set(own, {
        id: nodeId(own),
        runBy: nodeId(id),
        blobNodeId: blob.id,
        host,
        storage: { ...store, port: blob.port },
        locations: withoutUndefined({ shardDirectory: blob.dataDirectory }),
      });
    }
  }
  return nodes;
}

/** The directories of the first blob node and of the meta node of a host. */
function directoriesOf(roles: readonly ValueOf<typeof ROLE>[]): Node['locations'] {
  const of = (name: string): string | undefined => roles.find(({ role }) => role === name)?.dataDirectory;
  return withoutUndefined({ shardDirectory: of('blob'), metadataDirectory: of('meta') });
}

/** The listeners of a host, which has at most one gateway and one NATS server. */
function servicesOf(
  roles: readonly ValueOf<typeof ROLE>[],
  { host, bindHost, adminPort }: { host: string; bindHost: string; adminPort: number | undefined },
): Pick<Node, 'gateway' | 'natsServer' | 'adminListener' | 'endpointPort' | 'metaRole'> {
  const [gate, meta] = ['gate', 'meta'].map((name) => {
    const [first, second] = roles.filter(({ role }) => role === name);
    const remedy = 'Give the second one a [[host]] of its own.';
    second?.section.refuse('role', `"${name}" appears twice on one host`, remedy);
    return first;
  });
  return withoutUndefined({
    gateway: gate && { host: gate.bindAddr ?? bindHost, port: gate.port },
    endpointPort: gate?.endpointPort,
    adminListener: adminPort === undefined ? undefined : { host: bindHost, port: adminPort },
    natsServer: meta && { host, port: meta.port, clusterPort: clusterPortFor(meta.port, meta.section) },
    metaRole: meta && { id: meta.id, bindHost, port: meta.port },
  });
}
