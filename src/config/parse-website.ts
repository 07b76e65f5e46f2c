// Parses `[website]`, the listener that serves buckets as static websites.

import { listenHost } from './address.ts';
import type { Config, WebsiteConfig } from './config.ts';
import { parseDomains } from './parse-services.ts';
import { PORT_BOUNDS, type Section } from './section.ts';

export function parseWebsite(
  root: Section,
  { s3, nodes }: Pick<Config, 's3' | 'nodes'>,
): WebsiteConfig | undefined {
  if (!root.has('website')) return undefined;
  const section = root.section('website');
  const port = section.integer('port', PORT_BOUNDS);
  const host = listenHost(section, 'host');
  const tls = section.boolean('tls', false);
  const domains = parseDomains(section);
  section.finish();
  if (port === s3.http?.port || nodes.some(({ gateway }) => gateway?.port === port))
    section.refuse(
      'port',
      `${port} is a port of the S3 API`,
      'Websites need an origin of their own: choose another.',
    );
  // Behind a proxy the ports are the same, and only the names keep the origins apart.
  const shared = domains.find((domain) => s3.domains.includes(domain));
  if (shared !== undefined)
    section.refuse('domains', `"${shared}" is also in [s3] domains`, 'Give websites a domain of their own.');
  if (tls && !s3.tls)
    section.refuse('tls', 'needs the certificate of the S3 endpoint', 'Set [s3] tls = true, or remove it.');
  return { port, ...(host !== undefined && { host }), tls, domains };
}
