// Keeps a node from serving other machines with the key of the development clusters, which everybody knows.

import { invalidConfig } from '../../base/core/errors.ts';
import { isLoopback } from '../../base/core/ip-range.ts';
import { natsNodes, plainListenerOf, type Config } from './config.ts';

/** The example of AWS's documentation, which the files in config/ use. */
export const PUBLISHED_SECRET = 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY';

/** Access keys also log in to the embedded NATS servers, so their addresses count too. */
export function refuseExposedPublishedKey(config: Config): void {
  const published = config.credentials.find(({ secretAccessKey }) => secretAccessKey === PUBLISHED_SECRET);
  if (published === undefined) return;
  const hosts = [
    ...config.nodes
      .flatMap((node) => (node.gateway ? [node.gateway, plainListenerOf(config, node) ?? []] : []))
      .flat(),
    ...natsNodes(config).map(({ natsServer }) => natsServer),
  ];
  const exposed = hosts.find(({ host }) => !isLoopback(host));
  if (exposed === undefined) return;
  throw invalidConfig(
    `${config.file}: the key ${published.accessKeyId} has the published secret of the development clusters, so everybody who reaches ${exposed.host} could use it. Give it a new secret, such as the output of "openssl rand -hex 20", or use only loopback addresses.`,
  );
}
