// Finds the source paths that a page names and that the project does not have.
//
// A page may leave out the leading folders of a path, as in `objects/conditions.ts`, and the extension, as a
// test filter does. It may use `*` and `{a,b}`. A script in dist/ stands for its TypeScript source.

const CODE = /```[^]*?```|`[^`]+`/g;
const WORD = /(?:[\w./*<>$:@~-]|\{[\w,/-]+\})+/g;
/** Absolute paths, addresses, placeholders, bare extensions and paths outside the project. */
const FOREIGN = /^[/.]|[<>$:@~]|\b[A-Z]{2,}\b/;
const SOURCE_FILE = /\.(ts|rs)$/;

/** `files` are paths from the root of the project. */
export function missingPaths(page: string, files: readonly string[]): string[] {
  const roots = new Set(files.map(firstFolderOf));
  const layersAndTiers = files.map((file) => firstFolderOf(file.replace(/^(src|test)\//, '')));
  const folders = new Set([...roots, ...layersAndTiers]);
  const listing = files.map((file) => `/${file}`).join('\n');
  // In a block of commands, a word such as auth/approle belongs to another program.
  return (page.match(CODE) ?? [])
    .flatMap((code) => pathsOf(code, code.startsWith('```') ? roots : folders))
    .filter((path) => !patternOf(path).test(listing));
}

/** A path is recognized by its extension or by its first folder. */
function pathsOf(code: string, folders: ReadonlySet<string>): string[] {
  return (code.match(WORD) ?? [])
    .map((word) => word.replace(/^\.\//, '').replace(/^dist\/((?:src|scripts|test)\/.*)\.js$/, '$1.ts'))
    .filter((word) => !FOREIGN.test(word))
    .filter((word) => SOURCE_FILE.test(word) || (word.includes('/') && folders.has(firstFolderOf(word))))
    .flatMap(expandBraces);
}

function firstFolderOf(path: string): string {
  return path.replace(/\/.*/, '');
}

function expandBraces(path: string): string[] {
  const [group, choices = ''] = /\{(.*?)\}/.exec(path) ?? [];
  if (group === undefined) return [path];
  return choices.split(',').flatMap((choice) => expandBraces(path.replace(group, choice)));
}

function patternOf(path: string): RegExp {
  const source = path.replace(/\/$/, '').replaceAll('.', '\\.').replaceAll('*', '[^/\\n]*');
  return new RegExp(`/${source}($|[/.])`, 'm');
}
