// Connects the rate limits to the metadata, the bus and the gateway of this node.

import type { Bus } from '../../net/bus/connection.ts';
import type { Config } from '../../contracts/config/config.ts';
import type { RateLimitTable } from '../../contracts/rate-limits.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { S3Client } from '../gateway/s3-client.ts';
import { GatewayLimit } from './gateway-limit.ts';
import { RateLimiter } from './rate-limiter.ts';
import type { Refusals } from './refusals.ts';
import { SharedBudgets } from './shared-budgets.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

interface RateLimitPlan {
  readonly self: NodeId;
  readonly bus: Bus;
  readonly table: RateLimitTable;
  readonly refusals: Refusals;
}

export function startRateLimits(
  { self, bus, table, refusals }: RateLimitPlan,
  { clock }: Runtime,
): { readonly limiter: RateLimiter; stop(): void } {
  const budgets = new SharedBudgets({ connection: bus.control, self, clock });
  return { limiter: new RateLimiter({ table, budgets, refusals, clock }), stop: () => budgets.stop() };
}

/** The gateway's client under `[ratelimit]`. The gateway calls it after it has authenticated a request. */
export function withGatewayLimit(
  client: S3Client,
  { config: { rateLimit }, refusals }: { readonly config: Config; readonly refusals: Refusals },
  { clock }: Runtime,
): S3Client {
  if (rateLimit === undefined) return client;
  const limit = new GatewayLimit(rateLimit, clock, refusals);
  return {
    call: async (operation, parameters, options) => {
      limit.admit(operation, options.context);
      return client.call(operation, parameters, options);
    },
  };
}
