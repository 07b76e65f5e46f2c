// Generates `nats.conf` for a node's embedded NATS server.
//
// Invariants:
//   1. Authentication fails closed: a client needs a derived NKEY or the consent of the auth callout
//      (logins/login-responder.ts), and a server needs the derived route password to join the cluster. The
//      derived NKEYs bypass the callout, so they work while nothing answers it.
//   2. The file contains only public NKEYs. Its one secret is the route password, so it is written with mode
//      0600.
//   3. If TLS is enabled, client and route connections require it, and routes use mutual TLS with
//      certificates of the cluster.
//   4. `sync_interval: always` is set unless the operator explicitly opts out, so JetStream acknowledges a
//      write only after its fsync.

import { deriveCalloutKeys } from '../../net/bus/logins/callout-keys.ts';
import { deriveNkey, type DebugRole, type NatsRole } from '../../net/bus/nkey.ts';
import { natsNodes, type Config, type NatsNode, type NodeConfig } from '../../contracts/config/config.ts';
import { STREAM_CHUNK_BYTES_MAX } from '../../base/core/limits.ts';
import { assert } from '../../base/core/assert.ts';
import { reserveOf } from '../../metadata/log/metadata-capacity.ts';
import { deriveSecret } from '../../base/platform/master-key.ts';
import { permissionsConf } from './nats-permissions.ts';
import { spreadOf } from './stream-replicas.ts';
import type { CertificateFiles } from '../../net/pki/certificate-files.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

/** NATS's own default; Spinifex's servers have the same, so everything we send fits both. */
const MAX_PAYLOAD_BYTES = 1024 * 1024;
/** A connection with more unsent bytes than this is cut off. */
const MAX_PENDING_BYTES = 64 * 1024 * 1024;
/** CONNECT must fit a session token, because the server logs the start of a line that is too long. */
const MAX_CONTROL_LINE_BYTES = 16 * 1024;
/** For each connection. Logins have a lower limit, but that is checked only every few seconds. */
const MAX_SUBSCRIPTIONS = 64 * 1024;
/** All log files together take 1/64 of the smallest disk. */
export const LOG_FILE_BYTES_MAX = 4 * 1024 * 1024;
const LOG_FILES_MAX = 4;
/**
 * The timeout for each of the TLS handshake and the login. NATS's default of 2 s is too short on a busy
 * machine, and a node that timed out would conclude that its credentials are wrong.
 */
const HANDSHAKE_TIMEOUT_S = 30;
/**
 * A server that stops answering stays in the queue groups until this many pings of its routes are unanswered.
 * A pong waits behind the data on its route, and the widest window of a body stream takes 34 s at 1 Mbit/s,
 * so a shorter limit would drop routes that are only congested.
 */
const ROUTE_PINGS = { intervalS: 2, unansweredMax: 20 };
/** The same for a client, such as an s3d that hangs. A client that is blocked for 30 s stays connected. */
const CLIENT_PINGS = { intervalS: 10, unansweredMax: 3 };
const ROUTE_USER = 'predastore';
/** The holder of a node's key also has the master key, so restrictions would protect nothing. */
const LIMITED_ROLES = ['gateway', 'client', 'operator', 'debug'] as const;

assert(STREAM_CHUNK_BYTES_MAX < MAX_PAYLOAD_BYTES, 'a chunk of a body stream fits a message');

export interface NatsConfInput {
  readonly config: Config;
  readonly node: NatsNode;
  /** The IP address at which the server listens. Default: the host of `node`. */
  readonly address?: string;
  /** The directory of the server's JetStream store, log and other files. */
  readonly directory: string;
  readonly masterKey: Uint8Array;
  /** Files of the certificate, where connections are encrypted; TLS is then required. */
  readonly tls?: CertificateFiles;
  /**
   * The servers to route to, this one included. Default: all the others. A server with an empty store takes
   * the number of its routes for the size of the cluster, and needs that many votes to become the leader.
   */
  readonly voters?: readonly NatsNode[] | undefined;
}

/** JetStream identifies a server by its name, and for some minutes ignores one that it has removed. */
export function natsServerName({
  id,
  natsServer,
}: Pick<NodeConfig, 'id'> & { readonly natsServer?: Pick<NatsNode['natsServer'], 'incarnation'> }): string {
  const incarnation = natsServer?.incarnation;
  return incarnation === undefined ? `predastore-${id}` : `predastore-${id}-${incarnation}`;
}

/** Where the server in `directory` keeps its streams. */
export function natsStoreOf(directory: string): string {
  return `${directory}/store`;
}

export function renderNatsConf(input: NatsConfInput): string {
  const { config, node, directory } = input;
  const { natsServer } = node;
  const sync = config.nats.syncIntervalAlways
    ? 'sync_interval: always'
    : '# sync_interval: given up by the operator';
  const monitor =
    natsServer.monitorPort === undefined ? '' : `http: ${listenAt(input, natsServer.monitorPort)}\n`;
  return `# Written by s3d at every start: changes are lost.
server_name: ${natsServerName(node)}
${tags(input)}listen: ${listenAt(input, natsServer.port)}
${monitor}max_payload: ${MAX_PAYLOAD_BYTES}
max_pending: ${MAX_PENDING_BYTES}
max_control_line: ${MAX_CONTROL_LINE_BYTES}
max_subscriptions: ${MAX_SUBSCRIPTIONS}
write_deadline: "10s"
ping_interval: "${CLIENT_PINGS.intervalS}s"
ping_max: ${CLIENT_PINGS.unansweredMax}
logtime: true
log_file: ${quoted(`${directory}/nats.log`)}
log_size_limit: ${LOG_FILE_BYTES_MAX}
log_max_num: ${LOG_FILES_MAX}

jetstream {
  store_dir: ${quoted(natsStoreOf(directory))}
  ${sync}
  # What the configuration allows, and a reserve behind it for deletions and reads.
  max_file_store: ${config.nats.maxFileStoreBytes + reserveOf(config.nats.maxFileStoreBytes)}
}
${encryption(input.tls)}${authorization(input.masterKey)}${cluster(input)}`;
}

function tags({ config, node }: NatsConfInput): string {
  const spread = spreadOf(config);
  return spread?.holders.some(({ id }) => id === node.id) === true
    ? `server_tags: [${quoted(spread.tag)}]\n`
    : '';
}

function encryption(tls: CertificateFiles | undefined): string {
  return tls === undefined ? '' : `\ntls { ${tlsFiles(tls)}, timeout: ${HANDSHAKE_TIMEOUT_S} }\n`;
}

function tlsFiles({ caFile, certFile, keyFile }: CertificateFiles): string {
  return `cert_file: ${quoted(certFile)}, key_file: ${quoted(keyFile)}, ca_file: ${quoted(caFile)}`;
}

function authorization(masterKey: Uint8Array): string {
  const { issuer, xkey } = deriveCalloutKeys(masterKey);
  const roles = ['node', 'system', 'debug-system', ...LIMITED_ROLES] as const;
  const nkeys = roles.map((role) => deriveNkey(masterKey, role));
  return `
authorization {
  timeout: ${HANDSHAKE_TIMEOUT_S}
  users: [
    { nkey: ${deriveNkey(masterKey, 'node').publicKey} }
${LIMITED_ROLES.map((role) => limited(masterKey, role)).join('\n')}
  ]
  auth_callout {
    account: "$SYS"
    issuer: ${issuer.publicKey}
    xkey: ${xkey.publicKey}
    auth_users: [ ${nkeys.map(({ publicKey }) => publicKey).join(', ')} ]
  }
}
accounts { "$SYS": { users: [
    { nkey: ${deriveNkey(masterKey, 'system').publicKey} }
${limited(masterKey, 'debug-system')}
] } }
`;
}

function limited(masterKey: Uint8Array, role: NatsRole | DebugRole): string {
  return `    { nkey: ${deriveNkey(masterKey, role).publicKey}, permissions: ${permissionsConf(role, '    ')} }`;
}

/** A single server gets no cluster block, because JetStream would wait for peers forever. */
function cluster(input: NatsConfInput): string {
  const { config, node, masterKey, tls, voters } = input;
  const others = natsNodes(config).filter((other) => other.id !== node.id);
  if (others.length === 0) return '';
  const password = deriveSecret(masterKey, 'nats route v1').toString('hex');
  const routes = (voters ?? others).map(
    ({ natsServer }) =>
      `    ${quoted(`nats-route://${ROUTE_USER}:${password}@${joinHostPort({ host: natsServer.host, port: natsServer.clusterPort })}`)}`,
  );
  return `
cluster {
  name: predastore
  listen: ${listenAt(input, node.natsServer.clusterPort)}
  no_advertise: true
  ping_interval: "${ROUTE_PINGS.intervalS}s"
  ping_max: ${ROUTE_PINGS.unansweredMax}
${tls === undefined ? '' : `  tls { ${tlsFiles(tls)}, verify: true, timeout: ${HANDSHAKE_TIMEOUT_S} }\n`}  authorization { user: ${ROUTE_USER}, password: ${quoted(password)}, timeout: ${HANDSHAKE_TIMEOUT_S} }
  routes: [
${routes.join('\n')}
  ]
}
`;
}

function listenAt({ node, address }: NatsConfInput, port: number): string {
  return quoted(joinHostPort({ host: address ?? node.natsServer.host, port }));
}

function quoted(text: string): string {
  return JSON.stringify(text);
}
