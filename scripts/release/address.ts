// The project's address, which is the setting `repository` of package.json, and the committed files that
// repeat it. After a change of the setting, `npm run generate` rewrites those files.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const GO_MODULE_DIRECTORY = 'src/net/client/go';

// Go wants a dot in the host, and allows no port, user or query in a module path.
const REPOSITORY_URL =
  /^(?:git\+)?https:\/\/([a-z0-9-]+(?:\.[a-z0-9-]+)+(?:\/[\w~-][\w.~-]*?)+)(?:\.git)?\/?$/;
const IMAGE_NAME = /^[a-z0-9-]+(\.[a-z0-9-]+)+(:\d+)?(\/[a-z0-9]+([._-]+[a-z0-9]+)*)+$/;
const UNDER_EXAMPLE = /^[^/]+\.example[:/]/;
/** The address at the start of the module path of the Go client or of the adapter for Spinifex. */
const GO_MODULE_ROOT = /[a-z0-9-]+\.[a-z0-9-][\w./~-]*(?=\/src\/net\/client\/(go|spinifex)\b)/g;

export const FILES_WITH_MODULE_PATHS = [
  `${GO_MODULE_DIRECTORY}/go.mod`,
  'src/net/client/spinifex/fields.go',
  'src/net/client/spinifex/go.mod',
  'src/net/client/spinifex/store.go',
  'src/net/client/spinifex/store_test.go',
  'docs/examples/example.go',
  'docs/guide/nats-clients.md',
  'docs/reference/nats-api.md',
];

export interface ProjectAddress {
  /** The URL of the repository, without `.git`. */
  readonly repository: string;
  /** The name of the container image, with its registry and without a tag. */
  readonly image: string;
  /** Go finds a module in a subdirectory only if its path ends with that directory. */
  readonly goModule: string;
}

export function projectAddress(checkout = '.'): ProjectAddress {
  const { repository } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as {
    readonly repository?: { readonly url?: string; readonly image?: string };
  };
  const { url = '', image = '' } = repository ?? {};
  const [, location] = REPOSITORY_URL.exec(url) ?? [];
  if (location === undefined)
    throw new Error(
      `repository.url of package.json is "${url}". Write it as https://HOST.DOMAIN/PATH, without a port.`,
    );
  if (!IMAGE_NAME.test(image))
    throw new Error(
      `repository.image of package.json is "${image}". Write it as HOST.DOMAIN/PATH, in lower case and without a tag.`,
    );
  return { repository: `https://${location}`, image, goModule: `${location}/${GO_MODULE_DIRECTORY}` };
}

/** The files that repeat the address, as they should be, by their path in the checkout. */
export function renderAddressFiles(checkout: string): ReadonlyMap<string, string> {
  const { repository, image } = projectAddress(checkout);
  const root = repository.replace('https://', '');
  // No registry exists under .example. Without a default, Helm asks for one before it creates any pod.
  const chartImage = UNDER_EXAMPLE.test(image) ? '' : image;
  const places: readonly (readonly [string, RegExp, string])[] = [
    ...FILES_WITH_MODULE_PATHS.map((file) => [file, GO_MODULE_ROOT, root] as const),
    ['config/helm/predastore/values.yaml', /(?<=^ {2}repository: ).*/m, `'${chartImage}'`],
  ];
  return new Map(
    places.map(([file, place, value]) => {
      const text = readFileSync(join(checkout, file), 'utf8');
      if (text.search(place) < 0) throw new Error(`${file} has no place for the project's address`);
      return [file, text.replace(place, value)];
    }),
  );
}
