// Computes S3 traffic statistics for the CLI: counters from a node's Prometheus metrics, rates between two
// samples, and a sparkline of the last hour.

import type { ReplyOf } from '../../../contracts/operations.ts';

/** The counters since the node started. */
export interface Traffic {
  readonly requests: number;
  /** Requests that were answered with 5xx. */
  readonly errors: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** The total duration of all requests. */
  readonly busySeconds: number;
}

export type Rates = Readonly<ReturnType<typeof ratesBetween>>;

/** Adds up HTTP and NATS, without the admin requests of the console. */
export function trafficIn(samples: string): Traffic {
  const both = samples.replaceAll('_s3_nats_', '_s3_').replace(/^.*operation="\w*Admin.*$/gm, '');
  const sum = (name: string, label?: string): number => sumOfMetric(both, name, label) ?? 0;
  return {
    requests: sum('predastore_s3_requests_total'),
    errors: sum('predastore_s3_requests_total', 'status="5'),
    receivedBytes: sum('predastore_s3_received_bytes_total'),
    sentBytes: sum('predastore_s3_sent_bytes_total'),
    busySeconds: sum('predastore_s3_request_seconds_sum'),
  };
}

/** A node that started again in between counts from its start. */
export function ratesBetween(before: Traffic, now: Traffic, elapsedMs: number) {
  const isRestarted = now.requests < before.requests;
  const grown = (count: keyof Traffic): number => now[count] - (isRestarted ? 0 : before[count]);
  const perSecond = (count: keyof Traffic): number => (grown(count) * 1000) / Math.max(1, elapsedMs);
  const requests = grown('requests');
  return {
    requestsPerSecond: perSecond('requests'),
    errorsPerSecond: perSecond('errors'),
    receivedPerSecond: perSecond('receivedBytes'),
    sentPerSecond: perSecond('sentBytes'),
    /** The mean duration of a request; undefined if there was none. */
    meanMs: requests === 0 ? undefined : (grown('busySeconds') * 1000) / requests,
  };
}

const BARS = '▁▂▃▄▅▆▇█';
const MINUTES = 60;

/** The last hour in a line: a bar for each minute, the highest for the most requests. */
export function hourLine({ seconds, samples }: ReplyOf<'AdminTraffic'>): string {
  const perMinute = Math.max(1, Math.round(60 / seconds));
  const minutes = Array.from({ length: MINUTES }, (_, index) => {
    const end = samples.length - (MINUTES - 1 - index) * perMinute;
    return samples.slice(Math.max(0, end - perMinute), Math.max(0, end));
  });
  const rates = minutes.map((minute) => total(minute, 'requests') / Math.max(1, minute.length * seconds));
  const highest = Math.max(...rates);
  const bars = rates.map((rate, index) => {
    if (minutes[index]?.length === 0) return ' ';
    return BARS.charAt(highest === 0 ? 0 : Math.round((rate / highest) * (BARS.length - 1)));
  });
  const [errors, requests] = [total(samples, 'errors'), total(samples, 'requests')];
  return `last hour ${bars.join('')} at most ${highest.toFixed(1)}/s, ${errors} of ${requests} requests failed`;
}

function total(samples: ReplyOf<'AdminTraffic'>['samples'], count: 'requests' | 'errors'): number {
  return samples.reduce((sum, sample) => sum + sample[count], 0);
}

/**
 * The sum over all labels of a metric in the Prometheus text format, or over those samples that have `label`;
 * undefined when there is none.
 */
export function sumOfMetric(samples: string, name: string, label = ''): number | undefined {
  const values = samples
    .split('\n')
    .filter((line) => line.startsWith(`${name} `) || line.startsWith(`${name}{`))
    .filter((line) => line.includes(label))
    .map((line) => Number(line.slice(line.lastIndexOf(' ') + 1)));
  return values.length === 0 ? undefined : values.reduce((sum, value) => sum + value, 0);
}
