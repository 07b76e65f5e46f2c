// Gives the gateway a listener for VPC endpoints, if the node has an `endpoint_port`.

import { present } from '../../../base/core/assert.ts';
import { invalidConfig } from '../../../base/core/errors.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { ListenerPlan, ListenersPlan } from '../../../s3/endpoint/listeners.ts';

export async function vpcEndpointListeners(
  { node: { gateway, endpointPort: port, locations }, certificate }: Omit<ListenersPlan, 'ofFeatures'>,
  runtime: Runtime,
): Promise<readonly ListenerPlan[]> {
  if (gateway === undefined || port === undefined) return [];
  if (certificate === undefined)
    throw invalidConfig('endpoint_port needs TLS. Remove it, or set [s3] tls = true.');
  const { EndpointFront, readAuthority } = await import('./endpoint-front.ts');
  const caFile = present(locations.tlsCaFile, 'the tls_ca of endpoint_port');
  const parts = { ...runtime, logger: runtime.logger.child({ part: 'gateway' }), caFile };
  const names = { setting: 'endpoint_port', serves: 'VPC endpoints' };
  const frontSettings = String(await readAuthority(caFile));
  return [
    {
      ...names,
      port,
      certificate,
      frontSettings,
      openFront: (options) => EndpointFront.open(parts, options),
    },
  ];
}
