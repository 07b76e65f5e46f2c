// Gives the gateway a listener for VPC endpoints, if the node has an `endpoint_port`.

import { present } from '../../../base/core/assert.ts';
import { invalidConfig } from '../../../base/core/errors.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { ExtraListener } from '../../../s3/endpoint/listeners.ts';
import type { BusContext, Feature } from '../../feature.ts';
import { EndpointFront } from './endpoint-front.ts';

export function startVpcEndpoint(
  { node: { endpointPort: port, locations }, certificate }: BusContext,
  runtime: Runtime,
) {
  const listener = (): ExtraListener | undefined => {
    if (port === undefined) return undefined;
    if (certificate === undefined)
      throw invalidConfig('endpoint_port needs TLS. Remove it, or set [s3] tls = true.');
    const caFile = present(locations.tlsCaFile, 'the tls_ca of endpoint_port');
    const parts = { ...runtime, logger: runtime.logger.child({ part: 'gateway' }), caFile };
    const names = { setting: 'endpoint_port', serves: 'VPC endpoints' };
    return { ...names, port, certificate, openFront: (options) => EndpointFront.open(parts, options) };
  };
  return { listener } satisfies Feature;
}
