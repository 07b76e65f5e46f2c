// Declares the messages with which a machine joins a cluster, at `/-/join/<token id>` of an HTTPS endpoint.
//
//   1. GET returns the cluster CA, and the CA key's signature of the certificate that the endpoint serves.
//      The machine compares the CA with the fingerprint in its token. This authenticates the endpoint before
//      any secret is sent, even if it serves a certificate of the operator.
//   2. POST with `step: "check"` validates the request and lists the addresses that the node will listen on.
//      It also lists the ports to test. It changes nothing and returns no secret.
//   3. POST with `step: "probe"`, to every node, has that node probe the machine's ports. It changes nothing.
//   4. POST with `step: "join"` uses up the token, and returns the node id, the files and the cluster record.

import { createHash, verify, webcrypto, X509Certificate } from 'node:crypto';
import { clusterFields } from '../../contracts/cluster-record.ts';
import {
  count,
  fields,
  firstVersion,
  flag,
  is,
  list,
  oneOf,
  text,
  that,
  type Check,
  type TypeOf,
} from '../../contracts/stored-fields.ts';
import { NODE_ID_MAX, type NodeId } from '../../base/core/ids.ts';
import { NODE_FILES } from './installed-node.ts';

export const JOIN_PATH = '/-/join/';
export const JOIN_REQUEST_BYTES_MAX = 4096;
/** The configuration and the files that it refers to, together. */
export const JOIN_FILES_BYTES_MAX = 4 * 1024 * 1024;
export const JOIN_REPLY_BYTES_MAX = 2 * JOIN_FILES_BYTES_MAX;

const hex = (bytes: number): Check<string> =>
  that(text, (value) => value.length === 2 * bytes && /^[0-9a-f]*$/.test(value));
const port = that(count, (value) => value >= 1 && value <= 65_535);
const nodeId: Check<NodeId> = is(
  (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= NODE_ID_MAX,
);
const weight: Check<number> = is((value) => typeof value === 'number');
/** The machine writes these itself. An environment file would let a node choose the programs that it runs. */
const LOCAL_FILES: readonly string[] = [NODE_FILES.environment, NODE_FILES.setup, NODE_FILES.nodeKey];
const fileName = that(text, (name) => /^\w[\w.-]{0,99}$/.test(name) && !LOCAL_FILES.includes(name));

export const endorsementFields = fields({ v: firstVersion, ca: text, signature: text }, {});

export const joinRequestFields = fields(
  {
    v: firstVersion,
    step: oneOf('check', 'probe', 'join'),
    secret: hex(24),
    peerId: hex(32),
    /** Known only to the machine. It proves that a repeated request comes from the same one. */
    retrySecret: hex(32),
    host: text,
  },
  {
    s3Port: port,
    shardPort: port,
    domain: text,
    weight,
    /** The highest cluster version that the machine supports. */
    clusterVersion: count,
    /** The only role that the node is to have. */
    onlyRole: oneOf('storage', 'gateway'),
    /** If the address belongs to a storage node, the machine is that node and has lost all of its files. */
    recovers: flag,
    /** The file system of its data directory. Releases up to 0.9.0 know neither this nor `parity`. */
    space: fields({ totalBytes: count, availableBytes: count }, {}),
    /** `--parity` or `--no-parity`. */
    parity: flag,
  },
);

const testedPort = {
  service: oneOf('shards', 'nats', 'nats-routes'),
  host: text,
  port,
  protocol: oneOf('tcp', 'udp'),
};

const portPlanFields = fields(
  {
    /** The ports of the machine that the nodes need. */
    own: list(fields(testedPort, {})),
    /** The ports of each node that the machine needs, and where to ask a running node for its probes. */
    peers: list(
      fields(
        { node: nodeId, ports: list(fields({ ...testedPort, isListening: flag }, {})) },
        { endpoint: fields({ host: text, port }, {}) },
      ),
    ),
  },
  {},
);

/** There are no results if the request did not come from the machine's own address. */
export const probeReplyFields = fields(
  {
    results: list(
      fields({ ...testedPort, result: oneOf('open', 'refused', 'silent', 'unresolved', 'error') }, {}),
    ),
  },
  {},
);

export const checkReplyFields = fields(
  {
    listeners: list(fields({ host: text, port, protocol: oneOf('tcp', 'udp'), what: text }, {})),
    /** The embedded NATS servers. The machine must reach one of them. */
    natsServers: list(fields({ host: text, port }, {})),
  },
  {
    /** Earlier releases test no ports. */
    ports: portPlanFields,
    /** Confirms the `onlyRole` of the request. */
    onlyRole: oneOf('storage', 'gateway'),
    /** Confirms its `parity`. */
    parity: flag,
  },
);

export const joinReplyFields = fields(
  {
    node: nodeId,
    /** For the configuration directory. `content` is base64. */
    files: list(fields({ name: fileName, content: text }, {})),
    cluster: clusterFields,
    /** What the operator should know about the new node. */
    notices: list(text),
  },
  {
    /** The node exists already, and has to be recovered from the others. */
    isRecovered: flag,
  },
);

export type Endorsement = TypeOf<typeof endorsementFields>;
export type JoinRequest = TypeOf<typeof joinRequestFields>;
export type CheckReply = TypeOf<typeof checkReplyFields>;
export type PortPlan = TypeOf<typeof portPlanFields>;
export type ProbeReply = TypeOf<typeof probeReplyFields>;
export type JoinReply = TypeOf<typeof joinReplyFields>;

export function sha256Of(bytes: Uint8Array | string): string {
  return createHash('sha256').update(bytes).digest('hex');
}

/** The SHA-256 of the first certificate in `pem`. */
export function fingerprintOf(pem: string | Buffer): string {
  return sha256Of(new X509Certificate(pem).raw);
}

/** The prefix keeps this signature from being valid for anything else that the CA key signs. */
function statementOf(certificateSha256: string): Buffer {
  return Buffer.from(`predastore join endpoint v1\n${certificateSha256}`);
}

export async function endorse(
  certificateSha256: string,
  { pem, key }: { readonly pem: string; readonly key: webcrypto.CryptoKey },
): Promise<Endorsement> {
  const algorithm = { name: 'ECDSA', hash: 'SHA-256' };
  const signature = await webcrypto.subtle.sign(algorithm, key, statementOf(certificateSha256));
  return { v: 1, ca: pem, signature: Buffer.from(signature).toString('base64') };
}

/** Whether the CA of the endorsement has signed this certificate's fingerprint. */
export function isEndorsed(certificateSha256: string, { ca, signature }: Endorsement): boolean {
  const key = { key: new X509Certificate(ca).publicKey, dsaEncoding: 'ieee-p1363' } as const;
  return verify('sha256', statementOf(certificateSha256), key, Buffer.from(signature, 'base64'));
}
