// The PROXY header of a VPC endpoint, and the policy in it.

import { endpointPolicyOf } from '../../../src/auth/policy/endpoint-policy.ts';
import {
  parseProxyHeader,
  PROXY_PREFIX_BYTES,
  proxyPayloadBytes,
} from '../../../src/features/spinifex/vpc-endpoint/proxy-header.ts';
import { policyOf, proxyHeader, tlvsOf } from '../proxy-header.ts';
import { Wrong, type FuzzTarget } from './target.ts';

const policy = policyOf(
  {},
  { Effect: 'Deny', Condition: { NotIpAddress: { 'aws:VpcSourceIp': '10.0.0.0/8' } } },
);

export const PROXY_TARGETS: readonly FuzzTarget[] = [
  {
    name: 'proxy-header',
    seeds: [proxyHeader(), proxyHeader({ policy }), proxyHeader({}, [...tlvsOf(), [0x04, 'padding']])],
    parse: (input) => {
      const prefix = input.subarray(0, PROXY_PREFIX_BYTES);
      const length = proxyPayloadBytes(prefix);
      const payload = input.subarray(PROXY_PREFIX_BYTES, PROXY_PREFIX_BYTES + length);
      const header = parseProxyHeader(prefix, payload);
      if (header === 'local') return;
      const { endpoint } = header;
      if (!payload.includes(Buffer.from([0xe0, 0, 1, endpoint.policy === undefined ? 1 : 2])))
        throw new Wrong('the policy does not fit the version');
      if (!Object.values(endpoint).every((text: string) => payload.includes(text)))
        throw new Wrong('a value is not in the header');
      if (endpoint.policy === undefined) return;
      if (endpointPolicyOf(endpoint.policy).statements.some(({ unsupported }) => unsupported))
        throw new Wrong('an unsupported statement was accepted');
    },
  },
];
