// Reads PREDASTORE_PUBLIC_ENDPOINT, for `s3d` and for the commands that run beside it.

import { endpointUrl } from '../../contracts/config/address.ts';
import type { ConfigOverrides } from '../../contracts/config/schema.ts';
import { misuse } from './command.ts';
import { PUBLIC_ENDPOINT_VARIABLE as NAME, type Environment } from './s3d-flags.ts';

/** The first environment that sets the variable decides. */
export function publicEndpointOverride(...environments: readonly Environment[]): ConfigOverrides {
  const url = environments.map((environment) => environment[NAME]?.trim() ?? '').find((text) => text !== '');
  if (url === undefined) return {};
  const failure = endpointUrl(url);
  if (failure !== undefined) throw misuse(`${NAME}: ${failure.join('. ')}`);
  return { publicEndpoint: url };
}
