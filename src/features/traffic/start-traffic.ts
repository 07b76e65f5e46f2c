// Starts the exchange of traffic samples, and answers `s3.admin.traffic` from it.

import type { Runtime } from '../../base/platform/runtime.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import type { BusContext } from '../feature.ts';
import { natsRequestCounter } from './nats-requests.ts';
import { TrafficExchange } from './traffic-exchange.ts';

export function startTraffic({ bus, self }: BusContext, runtime: Runtime) {
  const exchange = new TrafficExchange(bus, self, runtime);
  const handlers = () => resultHandlers({ AdminTraffic: () => exchange.answer() });
  const requests = natsRequestCounter(exchange.meter, runtime.metrics);
  return { exchange, requests, handlers, stop: () => exchange.stop() };
}
