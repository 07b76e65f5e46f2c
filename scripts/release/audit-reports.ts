// Reads the JSON reports of `npm audit`, `cargo audit` and `govulncheck`. Each function returns undefined
// unless the output shows that the tool has compared the dependencies with its advisories.

export interface Findings {
  /** One line for each. */
  readonly vulnerabilities: readonly string[];
  readonly advisoriesOf?: string | undefined;
}

interface NpmReport {
  readonly auditReportVersion?: number;
  readonly vulnerabilities?: Readonly<Record<string, NpmEntry>>;
}

interface NpmEntry {
  readonly nodes: readonly string[];
  /** A string names a vulnerable dependency, which has an entry of its own. */
  readonly via: readonly (string | Readonly<Record<'name' | 'severity' | 'title' | 'url', string>>)[];
}

interface CargoReport {
  readonly database?: { readonly 'advisory-count': number; readonly 'last-updated': string | null };
  readonly vulnerabilities?: {
    readonly list: readonly {
      readonly advisory: Readonly<Record<'id' | 'title', string>>;
      readonly package: Readonly<Record<'name' | 'version', string>>;
    }[];
  };
}

interface GoMessage {
  readonly config?: { readonly db_last_modified?: string };
  readonly finding?: {
    readonly osv: string;
    readonly fixed_version?: string;
    readonly trace: readonly {
      readonly module: string;
      readonly version?: string;
      readonly function?: string;
    }[];
  };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Counts advisories of the levels high and critical in the packages at the `shipped` paths. */
export function npmFindings(output: string, shipped: readonly string[]): Findings | undefined {
  const report = parse(output) as NpmReport | undefined;
  if (report?.auditReportVersion !== 2 || report.vulnerabilities === undefined) return undefined;
  const vulnerabilities = Object.values(report.vulnerabilities)
    .filter(({ nodes }) => nodes.some((path) => shipped.includes(path)))
    .flatMap(({ via }) => via.filter((cause) => typeof cause !== 'string'))
    .filter(({ severity }) => severity === 'high' || severity === 'critical')
    .map(({ name, title, url }) => `${name}: ${title} (${url})`);
  return { vulnerabilities };
}

export function cargoFindings(output: string): Findings | undefined {
  const { database, vulnerabilities } = (parse(output) ?? {}) as CargoReport;
  if (database === undefined || database['advisory-count'] === 0 || vulnerabilities === undefined)
    return undefined;
  return {
    vulnerabilities: vulnerabilities.list.map(
      ({ advisory, package: crate }) => `${crate.name} ${crate.version}: ${advisory.title} (${advisory.id})`,
    ),
    advisoriesOf: database['last-updated'] ?? undefined,
  };
}

/** Counts the vulnerable functions that the program can call, apart from those of the `ignored` modules. */
export function goFindings(
  output: string,
  status: number,
  ignored: readonly string[] = [],
): Findings | undefined {
  // The output is a series of indented objects. The first is printed before the scan, which may still fail.
  const messages = output
    .split(/(?<=^\})\n/m)
    .filter((text) => text.trim() !== '')
    .map(parse) as (GoMessage | undefined)[];
  const advisoriesOf = messages[0]?.config?.db_last_modified;
  if (advisoriesOf === undefined) return undefined;
  // Any directory without an index, even an empty one, is read as a database of the year 1.
  if (advisoriesOf.startsWith('0001-')) return undefined;
  const lines = messages
    .flatMap((message) => message?.finding ?? [])
    .flatMap(({ osv, fixed_version: fixed = 'no version', trace: [frame] }) =>
      frame?.function === undefined || ignored.includes(frame.module)
        ? []
        : `${frame.module} ${frame.version ?? ''}: ${osv}, fixed in ${fixed}`,
    );
  // What a scan found before it failed still counts, so that no waiver can hide it.
  if (lines.length === 0 && (status !== 0 || messages.includes(undefined))) return undefined;
  return { vulnerabilities: [...new Set(lines)], advisoriesOf };
}
