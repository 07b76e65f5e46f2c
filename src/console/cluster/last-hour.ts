// Charts the throughput, latency, errors and repairs that the nodes recorded in the last hour.

import type { ReplyOf } from '../../contracts/operations.ts';
import { h, svg } from '../dom.ts';
import { bytesText, clockText, countText, rateText } from '../format.ts';

export type Hour = ReplyOf<'AdminTraffic'>;
type Sample = Hour['samples'][number];
type Count = keyof Sample;

const HOUR_S = 3600;

export function trafficCharts(hour: Hour): readonly HTMLElement[] {
  return [
    speed(hour, 'Requests', 'requests', rateText),
    errors(hour, 'Failed requests', 'errors'),
    speed(hour, 'Received', 'received_bytes', bytesRateText),
    speed(hour, 'Sent', 'sent_bytes', bytesRateText),
    latency(hour),
  ].map(chart);
}

export function repairCharts(hour: Hour): readonly HTMLElement[] {
  return [
    speed(hour, 'Written by repairs and moves', 'repaired_bytes', bytesRateText),
    errors(hour, 'Failed repairs', 'failed_repairs'),
  ].map(chart);
}

/** What the charts show. Nodes that were started within the hour, all of them, know less. */
export function hourText(hour: Hour): string {
  const untilMs = Date.parse(hour.until);
  if (Number.isNaN(untilMs)) return 'No traffic has been recorded yet.';
  const since = clockText(untilMs - hour.samples.length * hour.seconds * 1000);
  const isWhole = hour.samples.length >= placesOf(hour);
  return isWhole
    ? `${since} to ${clockText(untilMs)}, total of all nodes`
    : `Counted since ${since}, total of all nodes`;
}

function speed(hour: Hour, title: string, count: Count, format: (perSecond: number) => string): Series {
  const values = hour.samples.map((sample) => sample[count] / hour.seconds);
  const highest = highestOf(values);
  const summary = highest === 0 ? 'none' : `at most ${format(highest)}`;
  return { title, values, places: placesOf(hour), now: format(values.at(-1) ?? 0), summary };
}

/** Of errors the sum counts, and when the last one was: a single one is worth a look. */
function errors(hour: Hour, title: string, count: Count): Series {
  const values = hour.samples.map((sample) => sample[count]);
  const total = values.reduce((sum, value) => sum + value, 0);
  const since = values.length - 1 - values.findLastIndex((value) => value > 0);
  const lastMs = Date.parse(hour.until) - since * hour.seconds * 1000;
  const summary = total === 0 ? 'none' : `the last at ${clockText(lastMs)}`;
  return { title, values, places: placesOf(hour), now: total.toLocaleString(), summary };
}

function latency(hour: Hour): Series {
  const values = hour.samples.map(({ requests, busy_ms: busyMs }) =>
    requests === 0 ? undefined : busyMs / requests,
  );
  const latest = values.at(-1);
  const highest = highestOf(values);
  const all = countText(
    hour.samples.reduce((sum, { requests }) => sum + requests, 0),
    'request',
  );
  return {
    title: 'Request latency',
    values,
    places: placesOf(hour),
    now: latest === undefined ? '–' : millisecondsText(latest),
    summary: highest === 0 ? 'none' : `at most ${millisecondsText(highest)} on average, ${all}`,
  };
}

function placesOf({ seconds }: Hour): number {
  return Math.ceil(HOUR_S / seconds);
}

function bytesRateText(perSecond: number): string {
  return `${bytesText(perSecond)}/s`;
}

function millisecondsText(milliseconds: number): string {
  return milliseconds < 1000
    ? `${milliseconds.toFixed(milliseconds < 10 ? 1 : 0)} ms`
    : `${(milliseconds / 1000).toFixed(1)} s`;
}

const WIDTH = 300;
const HEIGHT = 56;

interface Series {
  readonly title: string;
  /** One for each moment, the newest last; undefined: there was nothing to measure. */
  readonly values: readonly (number | undefined)[];
  /** How many values the whole width has. */
  readonly places: number;
  /** The summary values, shown next to the title and below the line. */
  readonly now: string;
  readonly summary: string;
}

function chart({ title, values, places, now, summary }: Series): HTMLElement {
  const line = svg('path', { d: pathOf(values, places) });
  const base = svg('line', { x1: '0', x2: String(WIDTH), y1: String(HEIGHT - 1), y2: String(HEIGHT - 1) });
  const props = { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' };
  return h(
    'figure',
    { class: 'chart' },
    h('figcaption', {}, h('span', {}, title), h('strong', {}, now)),
    svg('svg', props, base, line),
    h('small', {}, summary),
  );
}

/** What was not measured is a gap; a value between two gaps is a point. */
function pathOf(values: readonly (number | undefined)[], places: number): string {
  const highest = highestOf(values);
  const missing = places - values.length;
  const steps = values.map((value, index) => {
    if (value === undefined) return '';
    const x = (WIDTH * (missing + index)) / Math.max(1, places - 1);
    const y = HEIGHT - 2 - (highest === 0 ? 0 : (HEIGHT - 6) * (value / highest));
    const at = `${x.toFixed(1)} ${y.toFixed(1)}`;
    return values[index - 1] === undefined ? `M${at}L${at}` : `L${at}`;
  });
  return steps.join('');
}

function highestOf(values: readonly (number | undefined)[]): number {
  return values.reduce<number>((highest, value = 0) => Math.max(highest, value), 0);
}
