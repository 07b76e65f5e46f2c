// Counts the requests of NATS clients, as a gateway counts those over HTTP.
//
// The released metrics `predastore_s3_*` mean HTTP, so these have names of their own. PromQL's `or` ignores
// names, and the constant label makes it keep the series of both kinds.

import { LATENCY_BUCKETS_S, type Metrics } from '../../base/platform/metrics.ts';
import type { RequestCounter } from '../../net/bus/rpc/operation-parts.ts';
import type { TrafficMeter } from '../../s3/gateway/traffic-meter.ts';

const via = 'nats';
const LABELS = { via };

export function natsRequestCounter(meter: TrafficMeter, metrics: Metrics): RequestCounter {
  const requests = metrics.counter(
    'predastore_s3_nats_requests_total',
    'Requests of NATS clients by operation and status',
    ['via', 'operation', 'status'],
  );
  const seconds = metrics.histogram(
    'predastore_s3_nats_request_seconds',
    'Time from the request of a NATS client to the last byte of its reply',
    LATENCY_BUCKETS_S,
    ['via', 'operation'],
  );
  const received = metrics.counter('predastore_s3_nats_received_bytes_total', 'Bytes from NATS clients', [
    'via',
  ]);
  const sent = metrics.counter('predastore_s3_nats_sent_bytes_total', 'Bytes to NATS clients', ['via']);
  const inFlight = metrics.gauge('predastore_s3_nats_in_flight', 'Running requests of NATS clients', ['via']);
  let running = 0;
  return {
    started: ({ longPoll }) => {
      if (longPoll !== true) inFlight.set((running += 1), LABELS);
    },
    received: (bytes) => {
      received.add(bytes, LABELS);
      meter.received(bytes);
    },
    sent: (bytes) => {
      sent.add(bytes, LABELS);
      meter.sent(bytes);
    },
    finished: ({ name: operation, longPoll }, status, elapsedMs) => {
      requests.add(1, { via, operation, status: String(status) });
      if (longPoll === true) return;
      inFlight.set((running -= 1), LABELS);
      seconds.observe(elapsedMs / 1000, { via, operation });
      meter.finished(status, elapsedMs);
    },
  };
}
