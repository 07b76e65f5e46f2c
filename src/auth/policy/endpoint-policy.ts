// Caches the compiled policies of VPC endpoints by their text. Every connection carries its policy, and
// so does every request that reaches a node over NATS.

import { LRUCache } from 'lru-cache';
import type { Policy } from './document.ts';
import { parseSpinifexEndpointPolicy } from './spinifex-policy.ts';

const POLICIES_MAX = 1024;
/** A hundred policies of the greatest size. */
const CHARACTERS_MAX = 2 * 1024 * 1024;

const compiled = new LRUCache<string, Policy>({
  max: POLICIES_MAX,
  maxSize: CHARACTERS_MAX,
  sizeCalculation: (_, text) => text.length,
});

/** Throws PolicyProblem if the policy cannot be enforced as it is written. */
export function endpointPolicyOf(text: string): Policy {
  const known = compiled.get(text);
  if (known !== undefined) return known;
  const policy = parseSpinifexEndpointPolicy(text);
  compiled.set(text, policy);
  return policy;
}
