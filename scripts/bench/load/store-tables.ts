// Formats the measurements of a comparison of stores as Markdown tables of medians.

import type { Measurement, Row } from './measured-store.ts';
import { median, speedOf, type Work } from './turns.ts';

type Figure = Exclude<keyof Measurement, 'store' | 'row' | 'round' | 'natsServersMs'>;

const usual = (measurements: readonly Measurement[], figure: Figure): number =>
  median(measurements.map((measurement) => measurement[figure]));

/** The first store's figure divided by this store's, in brackets. */
function ratio(own: readonly Measurement[], first: readonly Measurement[], figure: Figure): string {
  return own === first ? '' : ` (${(usual(first, figure) / usual(own, figure)).toFixed(2)})`;
}

/**
 * The first store's CPU time for a row divided by the second's, or NaN if they share no round of it. It is the
 * median of the rounds' ratios, because the speed of a shared machine changes from minute to minute.
 */
export function cpuRatioOf(
  measurements: readonly Measurement[],
  row: string,
  stores: readonly { readonly name: string }[],
): number {
  const [first = [], second = []] = stores.map(({ name }) =>
    measurements.filter((one) => one.store === name && one.row === row),
  );
  return median(
    first.flatMap(({ round, cpuMs }) =>
      second.filter((other) => other.round === round).map((other) => cpuMs / other.cpuMs),
    ),
  );
}

type Cell = (own: readonly Measurement[], first: readonly Measurement[], work: Work) => string;

const TABLES: Readonly<Record<string, Cell>> = {
  rate: (own, first, work) => {
    const beside = work.beside && `; beside ${speedOf(work.beside, usual(own, 'besidePerSecond'))}`;
    return `${speedOf(work, usual(own, 'perSecond'))}${ratio(own, first, 'perSecond')}${beside ?? ''}`;
  },
  'p50 and p99, ms': (own, first) =>
    `${usual(own, 'p50Ms').toFixed(2)}${ratio(own, first, 'p50Ms')}, ${usual(own, 'p99Ms').toFixed(1)}`,
  'CPU per request, ms': (own, first) => `${usual(own, 'cpuMs').toFixed(2)}${ratio(own, first, 'cpuMs')}`,
  'main thread of the first process, µs': (own, first) =>
    `${(1000 * usual(own, 'mainThreadMs')).toFixed(0)}${ratio(own, first, 'mainThreadMs')}`,
  'main threads of all nodes, µs': (own, first) => {
    const ms = usual(own, 'mainThreadsMs');
    return Number.isNaN(ms) ? '-' : `${(1000 * ms).toFixed(0)}${ratio(own, first, 'mainThreadsMs')}`;
  },
  "V8's own threads, share of the CPU time": (own) => {
    const share = usual(own, 'v8Share');
    return Number.isNaN(share) ? '-' : `${(100 * share).toFixed(1)} %`;
  },
  'CPU of each nats-server, ms; servers that a body crosses': (own, _first, { natsClient, beside }) => {
    const servers = (own[0]?.natsServersMs ?? []).map((_, at) =>
      median(own.map(({ natsServersMs }) => natsServersMs[at] ?? NaN)).toFixed(2),
    );
    const hops =
      natsClient === undefined || beside !== undefined ? '' : `; ${usual(own, 'natsHops').toFixed(1)}`;
    return servers.length === 0 ? '-' : `${servers.join(', ')}${hops}`;
  },
  'CPU of the client, ms': (own, first) =>
    `${usual(own, 'clientMs').toFixed(2)}${ratio(own, first, 'clientMs')}`,
  'lowest and highest rate; cache hits': (own) => {
    const hitRate = usual(own, 'hitRate');
    const hits = Number.isNaN(hitRate) ? '' : `; ${Math.round(100 * hitRate)} %`;
    const rates = own.map(({ perSecond }) => Math.round(perSecond));
    return `${Math.min(...rates)} to ${Math.max(...rates)}${hits}`;
  },
};

const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |\n`;

export function tablesOf(measurements: readonly Measurement[], rows: readonly Row[]): string {
  const stores = [...new Set(measurements.map(({ store }) => store))];
  const head = (title: string): string =>
    line([title, ...stores]) + line([title, ...stores].map(() => '---'));
  const tables = Object.entries(TABLES).map(([title, cell]) => {
    const lines = rows.map(([name, work]) => {
      const columns = stores.map((store) =>
        measurements.filter((one) => one.store === store && one.row === name),
      );
      return line([
        name,
        ...columns.map((own) => (own.length === 0 ? '-' : cell(own, columns[0] ?? [], work))),
      ]);
    });
    return head(title) + lines.join('');
  });
  // A single sample depends on whether the nodes have just collected their garbage.
  const ofStores = stores.map((store) => measurements.filter((one) => one.store === store));
  const memory = [
    line(['resident', ...ofStores.map((own) => usual(own, 'residentMib').toFixed(0))]),
    line(['without mapped files', ...ofStores.map((own) => usual(own, 'anonymousMib').toFixed(0))]),
  ];
  const legend = `16 connections, or one ("alone"). Brackets give the figure of ${stores[0] ?? ''} divided by the column's.\n`;
  return [legend, ...tables, head('memory after a row, MiB') + memory.join('')].join('\n');
}
