// The figures of a case with their requirements, and their form as a line of a Markdown table.
//
// `failed` omits an early SlowDown of a large transfer, and `repeated` counts the successful calls that took
// a second request. If `idle CPU` is near zero, the times measure the machine, and only the counts are valid.

import { percentile } from '../../../scripts/bench/load/small-requests.ts';
import { succeeded, type Call } from './load.ts';

export interface Figure {
  readonly name: string;
  readonly value: number | string;
  readonly unit?: string;
  /** Absent if the figure only informs. */
  readonly required?: string;
  readonly isMissed?: boolean;
  /** How often each error occurred. */
  readonly errors?: Record<string, number>;
}

export function exactly(name: string, value: number | string, required: number | string): Figure {
  return { name, value, required: String(required), isMissed: value !== required };
}

export function share(name: string, fraction: number, least?: number): Figure {
  const figure = { name, value: Math.floor(100 * fraction), unit: '%' };
  return least === undefined
    ? figure
    : { ...figure, required: `≥ ${100 * least}`, isMissed: !(fraction >= least) };
}

export function latency(name: string, ms: number, limitMs?: number): Figure {
  const figure = { name, value: Math.round(ms), unit: 'ms' };
  return limitMs === undefined
    ? figure
    : { ...figure, required: `< ${Math.round(limitMs)}`, isMissed: !(ms < limitMs) };
}

export function percentileMs(calls: readonly Call[], fraction: number): number {
  return percentile(
    calls.map(({ ms }) => ms),
    fraction,
  );
}

export function failures(name: string, calls: readonly Call[]): Figure {
  const failed = calls.filter(({ error }) => error !== undefined);
  const errors = {};
  for (const { client, operation, node, error } of failed) {
    const text = `${client} ${operation} on node ${node}: ${error.replaceAll(/\d{3,}/g, 'N')}`;
    errors[text] = (errors[text] ?? 0) + 1;
  }
  return { ...exactly(name, failed.length, 0), errors };
}

/** Every call must have succeeded with its first request. */
export function outcomes(calls: readonly Call[]): Figure[] {
  const served = succeeded(calls);
  return [
    { name: 'served', value: served.length, isMissed: served.length === 0 },
    failures('failed', calls),
    exactly('repeated', served.filter(({ isRepeated }) => isRepeated).length, 0),
  ];
}

export const countDegraded = (calls: readonly Call[]) => calls.filter(({ isDegraded }) => isDegraded).length;
export const areMet = (figures: readonly Figure[]) => !figures.some(({ isMissed }) => isMissed);

export const TABLE_HEAD = '| case | met | measured (required) | other figures |\n| --- | --- | --- | --- |';

export function tableLine(name: string, figures: readonly Figure[]): string {
  const cell = (isRequired: boolean) =>
    figures
      .filter(({ required }) => (required !== undefined) === isRequired)
      .map(describe)
      .join(', ');
  return `| ${name} | ${areMet(figures) ? 'yes' : '**no**'} | ${cell(true)} | ${cell(false)} |`;
}

function describe({ name, value, unit, required, isMissed }: Figure): string {
  const text = [name, value, unit, required && `(${required})`]
    .filter((word) => word !== undefined)
    .join(' ');
  return isMissed ? `**${text}**` : text;
}
