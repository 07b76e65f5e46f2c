// Sends Viperblock to the gate of another machine while this node cannot serve. Viperblock leaves a gate
// after two replies with status 502, and returns once its probe gets another status. A 503 keeps it there,
// and three of them pause its guest.
//
// Only the first attempt of a request is sent away. Viperblock tries all gates within that attempt, so a
// second one shows that no other gate has served, or that the client knows no other. It then waits here.
//
// No write of a mutable key is sent away. After a 502 its outcome is unknown to Viperblock, which then sends
// that key only to this gate.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { natsNodes, type Config, type NodeConfig } from '../../contracts/config/config.ts';

const PROBE_URL = /^\/predastore\/?$/;
const BUCKET_URL = /^\/predastore(?:[/?]|$)/;
const CHUNK_URL = /^\/predastore\/[^?]*\/chunks\/chunk\.[\d.]+bin(?:\?|$)/;
const REFUSAL =
  '<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>BadGateway</Code>' +
  '<Message>This node cannot serve now. Try another node.</Message></Error>';

/** Whether the cluster has another gate, and serves there without this node. */
export function hasSpareGate(config: Config, node: NodeConfig): boolean {
  const members = natsNodes(config);
  const keepsQuorum = members.length >= 3 || members.every(({ id }) => id !== node.id);
  const hasOther = config.nodes.some(({ id, gateway }) => id !== node.id && gateway !== undefined);
  return hasOther && keepsQuorum && (node.storage === undefined || config.erasure.parityShards > 0);
}

/** Whether Viperblock would repeat the request at another gate. */
export function movesToOtherGate({ method, url = '', headers }: IncomingMessage): boolean {
  // AWS's SDKs send `attempt=1; max=3`, and add a `ttl` once a server's clock has been ahead of theirs.
  const retries = headers['amz-sdk-request']?.toString().split('; ') ?? [];
  if (!retries.includes('attempt=1')) return false;
  if (method === 'HEAD') return PROBE_URL.test(url);
  const isRepeatable = method === 'GET' ? BUCKET_URL.test(url) : method === 'PUT' && CHUNK_URL.test(url);
  return isRepeatable && !retries.includes('max=1');
}

export function sendToOtherGate(response: ServerResponse): void {
  const headers = {
    'Content-Type': 'application/xml',
    'Content-Length': REFUSAL.length,
    Connection: 'close',
  };
  response.writeHead(502, headers).end(REFUSAL);
}
