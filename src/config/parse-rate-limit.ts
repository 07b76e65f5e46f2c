// Parses `[ratelimit]`, the limits that each gateway enforces on its own, in the format of the Go version.

import { operationNames, operations } from '../contracts/operations.ts';
import type { RateConfig, RateLimitConfig } from './config.ts';
import type { Section } from './section.ts';

const BOUNDS = { min: 0, max: Number.MAX_SAFE_INTEGER };

export interface ParsedRateLimit {
  /** Undefined unless `enabled = true`. */
  readonly rateLimit: RateLimitConfig | undefined;
  readonly notices: readonly string[];
}

export function parseRateLimit(root: Section): ParsedRateLimit {
  const section = root.section('ratelimit');
  const enabled = section.boolean('enabled', false);
  const byAction = section.section('action');
  const names = byAction.keys();
  const actions = Object.fromEntries(names.map((name) => [name, parseRate(byAction.section(name))]));
  const usual = parseRate(section);
  if (!enabled) return { rateLimit: undefined, notices: [] };
  const known = new Set(operationNames.map((name) => operations[name].action));
  const notices = [
    ...noticeOfZero('[ratelimit]', usual),
    ...Object.entries(actions).flatMap(([name, rate]) => {
      const place = `[ratelimit.action."${name}"]`;
      if (known.has(name)) return noticeOfZero(place, rate);
      return `${place} has no effect: no request has this action. Write it like "s3:PutObject"`;
    }),
  ];
  return { rateLimit: { ...usual, actions }, notices };
}

/**
 * The Go version would refuse such requests forever. Files that have always started here must keep serving.
 */
function parseRate(section: Section): RateConfig {
  const rate = section.number('rate', BOUNDS, 0);
  const burst = section.number('burst', BOUNDS, 0);
  section.finish();
  return { rate: burst < 1 ? 0 : rate, burst };
}

function noticeOfZero(place: string, { rate }: RateConfig): readonly string[] {
  return rate > 0 ? [] : [`${place} limits nothing: set a rate above 0 and a burst of 1 or more`];
}
