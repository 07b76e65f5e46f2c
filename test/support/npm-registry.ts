// An npm registry on loopback that serves the packages in this checkout's node_modules, so that a test can run a
// real `npm install` without a network.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const MODULES = fileURLToPath(new URL('../../node_modules', import.meta.url));
const TARBALL = '/-/package.tgz';

/** Resolves with the variables that make npm use the registry, and `cache` instead of the user's cache. */
export async function startNpmRegistry(cache: string) {
  const server = createServer((request, response) => {
    const path = decodeURIComponent(request.url!);
    const directory = join(MODULES, path.replace(TARBALL, ''));
    if (!existsSync(join(directory, 'package.json'))) return void response.writeHead(404).end('{}');
    if (path.endsWith(TARBALL))
      return void spawn('tar', [
        '--hard-dereference',
        '-cC',
        dirname(directory),
        basename(directory),
      ]).stdout.pipe(response);
    const manifest = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'));
    const { name, version } = manifest;
    const dist = { tarball: `http://${request.headers.host}${path}${TARBALL}` };
    response.end(
      JSON.stringify({
        name,
        'dist-tags': { latest: version },
        versions: { [version]: { ...manifest, dist } },
      }),
    );
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const variables = {
    npm_config_registry: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    npm_config_noproxy: '127.0.0.1',
    npm_config_cache: cache,
    npm_config_audit: 'false',
    npm_config_update_notifier: 'false',
  };
  return { variables, close: () => void server.close() };
}
