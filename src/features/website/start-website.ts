// Gives the gateway a listener for static websites, if the configuration has `[website]`.

import type { ExtraListener } from '../../s3/endpoint/listeners.ts';
import type { BusContext, Feature } from '../feature.ts';
import { createWebsite } from './website.ts';

export function startWebsite({ config: { website }, certificate }: BusContext) {
  const listener = (): ExtraListener | undefined => {
    if (website === undefined) return undefined;
    const { host, port, tls, domains } = website;
    const names = { setting: '[website] port', serves: 'websites', details: { tls, domains } };
    return { ...names, host, port, certificate: tls ? certificate : undefined, site: createWebsite(domains) };
  };
  return { listener } satisfies Feature;
}
