// `s3d ready`, the health check of the image: exits with 0 if the node on this machine can serve requests.

import { isWildcard } from '../../../contracts/config/address.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { isPredastoreError } from '../../../base/core/errors.ts';
import { fetchText } from '../../../net/outbound/http.ts';
import { EXIT, report } from '../command.ts';
import { endpointOf, READY_PATH, type ProbeOutcome } from '../local/endpoint-probe.ts';
import type { S3dFlags } from '../s3d-flags.ts';

const TIMEOUT_MS = 5_000;
const ANSWER_BYTES_MAX = 64 * 1024;

export async function ready(settings: NodeSettings, flags: S3dFlags<'ready'>): Promise<number> {
  const outcome = await probe(settings);
  const isReady = outcome.kind === 'answer' && outcome.status === 200;
  const reason = (outcome.kind === 'answer' ? outcome.body.trim() : outcome.reason) || 'ready';
  report(flags, { ready: isReady, reason }, [isReady ? reason : `not ready: ${reason}`]);
  return isReady ? EXIT.ok : EXIT.failed;
}

async function probe(settings: NodeSettings): Promise<ProbeOutcome> {
  const { gateway, host } = settings.node;
  const local = gateway !== undefined && isWildcard(gateway.host) ? '127.0.0.1' : host;
  const endpoint = endpointOf(settings.config, { ...settings.node, host: local });
  if (endpoint === undefined) return probeWithoutEndpoint(settings);
  try {
    // The certificate may be of any CA. The request stays on this machine and contains no secret.
    const options = { agent: false, timeout: TIMEOUT_MS, rejectUnauthorized: false };
    const { status, text } = await fetchText(new URL(READY_PATH, endpoint), options, ANSWER_BYTES_MAX);
    return { kind: 'answer', status, body: text };
  } catch (error) {
    if (!isPredastoreError(error)) throw error;
    return { kind: 'silent', reason: error.message };
  }
}

async function probeWithoutEndpoint(settings: NodeSettings): Promise<ProbeOutcome> {
  const { accessOfSettings } = await import('./node-access.ts');
  const { probeOverNats } = await import('../commands/node-readiness.ts');
  return probeOverNats(accessOfSettings(settings), settings.node.id);
}
