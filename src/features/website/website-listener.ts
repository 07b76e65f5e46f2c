// Gives the gateway a listener for static websites, if the configuration has `[website]`.

import type { ListenerPlan, ListenersPlan } from '../../s3/endpoint/listeners.ts';

export async function websiteListeners({
  config: { website },
  certificate,
}: Omit<ListenersPlan, 'ofFeatures'>): Promise<readonly ListenerPlan[]> {
  if (website === undefined) return [];
  const { host, port, tls, domains } = website;
  // The ports open before the rest of the gateway is loaded, which this module would bring with it.
  const { createWebsite } = await import('./website.ts');
  const names = { setting: '[website] port', serves: 'websites', details: { tls, domains } };
  return [{ ...names, host, port, certificate: tls ? certificate : undefined, site: createWebsite(domains) }];
}
