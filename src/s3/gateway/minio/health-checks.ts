// Recognizes MinIO's health checks, which the node answers like its own.

import type { IncomingMessage } from 'node:http';

export const MINIO_PROBES = {
  live: '/minio/health/live',
  ready: '/minio/health/ready',
  /** `mc ready` asks these two. */
  cluster: '/minio/health/cluster',
  clusterRead: '/minio/health/cluster/read',
} as const;

const PATHS: ReadonlySet<string> = new Set(Object.values(MINIO_PROBES));
const PROBE_PARAMETER = /^(?:|maintenance=(?:true|false)|distributed=\w*|deployment-type=\w*)$/;

/** The path of the health check. Undefined for any other request, such as a signed one. */
export function minioProbeOf({ url = '/', method, headers }: IncomingMessage): string | undefined {
  if (!url.startsWith('/minio/health/')) return undefined;
  if ((method !== 'GET' && method !== 'HEAD') || headers.authorization !== undefined) return undefined;
  const [path = '', ...parameters] = url.split(/[?&]/);
  const isProbe = PATHS.has(path) && parameters.every((one) => PROBE_PARAMETER.test(one));
  return isProbe ? path : undefined;
}

/** Whether a health check also asks if the node may stop (maintenance-check.ts). */
export function asksForMaintenance(url: string): boolean {
  return url.startsWith(MINIO_PROBES.cluster) && url.split(/[?&]/).includes('maintenance=true');
}
