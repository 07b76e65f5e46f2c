// Queries the monitoring ports of external NATS servers for whether they fsync a write before acknowledging
// it, and how much of their storage is used.
//
// A NATS client can see neither, so without a monitoring port the node has to trust the configuration.
// Embedded servers are not queried, because the node writes their configuration itself.

import { readFile } from 'node:fs/promises';
import type { NatsConfig } from '../../contracts/config/config.ts';
import { PredastoreError, messageOf } from '../../base/core/errors.ts';
import type { ServerStorage } from '../../metadata/space/capacity-readings.ts';
import { fetchText } from '../../net/outbound/http.ts';
import type { Logger } from '../../base/platform/log.ts';

const TIMEOUT_MS = 5_000;
const ANSWER_BYTES_MAX = 1024 * 1024;

/** The fields that are read here. A server without JetStream has no `config`, and stores nothing. */
interface ServerVariables {
  readonly jetstream?: {
    readonly config?: { readonly sync_always?: boolean; readonly max_storage?: number };
    readonly stats?: { readonly storage?: number };
  };
}

/**
 * Asks the monitoring ports that the configuration names. True when every one of them confirms its server's
 * setting; rejects with `server-unsuitable` when one says otherwise. Where none answers, the configuration is
 * believed.
 */
export async function syncsEveryWrite({ monitorUrls, tls }: NatsConfig, logger: Logger): Promise<boolean> {
  const ca = tls?.caFile === undefined ? undefined : await readFile(tls.caFile);
  const answers = await Promise.all(
    monitorUrls.map(async (url) => {
      try {
        return { url, ...(await variablesAt(url, ca)) };
      } catch (error) {
        const message = 'cannot query the NATS monitoring port: trusting sync_interval_always as configured';
        logger.warn(message, { url, reason: messageOf(error) });
        return undefined;
      }
    }),
  );
  for (const answer of answers) {
    const config = answer?.jetstream?.config;
    if (answer === undefined || config === undefined || config.sync_always === true) continue;
    const problem = `the NATS server at ${answer.url} acknowledges writes before they are on its disk`;
    const remedy =
      'Set "sync_interval: always" in its jetstream block, or accept the loss with allow_unsafe_sync = true';
    throw new PredastoreError('server-unsuitable', `${problem}. ${remedy}`);
  }
  return answers.length > 0 && !answers.includes(undefined);
}

/** The used and permitted file storage of the monitored servers. A server that does not answer is omitted. */
export async function storageOfServers({ monitorUrls, tls }: NatsConfig): Promise<readonly ServerStorage[]> {
  const ca = tls?.caFile === undefined ? undefined : await readFile(tls.caFile);
  const answers = await Promise.allSettled(monitorUrls.map((url) => variablesAt(url, ca)));
  return answers.flatMap((answer) => {
    const { config, stats } = (answer.status === 'fulfilled' ? answer.value.jetstream : undefined) ?? {};
    const limitBytes = config?.max_storage ?? 0;
    return limitBytes > 0 ? [{ storedBytes: stats?.storage ?? 0, limitBytes }] : [];
  });
}

async function variablesAt(url: string, ca: Buffer | undefined): Promise<ServerVariables> {
  const options = { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS), ca };
  const { status, text } = await fetchText(
    new URL(`${url.replace(/\/$/, '')}/varz`),
    options,
    ANSWER_BYTES_MAX,
  );
  if (status !== 200) throw new PredastoreError('peer-protocol', `status ${status}`);
  const value: unknown = JSON.parse(text);
  if (isVariables(value)) return value;
  throw new PredastoreError('peer-protocol', 'it does not answer like a NATS server');
}

function isVariables(value: unknown): value is ServerVariables {
  return typeof value === 'object' && value !== null && 'server_id' in value;
}
