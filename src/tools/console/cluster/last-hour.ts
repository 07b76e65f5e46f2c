// Charts the throughput, latency, errors and repairs that the nodes recorded in the last hour.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { h, svg } from '../dom.ts';
import { bytesText, clockText, countText, rateText } from '../format.ts';
import { axisTop } from './chart-axis.ts';

export type Hour = ReplyOf<'AdminTraffic'>;
type Sample = Hour['samples'][number];
type Count = keyof Sample;

const HOUR_S = 3600;
/** A time axis has the shortest of these lengths that holds all samples. */
const SPANS_S = [120, 600, 1800, HOUR_S];

/** How the values of a chart are written, and the smallest range of its axis. */
interface Scale {
  readonly format: (value: number) => string;
  readonly least: number;
  readonly base?: number;
}

const COUNTS: Scale = { format: (count) => count.toLocaleString(), least: 2 };
const RATES: Scale = { format: rateText, least: 1 };
const BYTE_RATES: Scale = { format: (perSecond) => `${bytesText(perSecond)}/s`, least: 2048, base: 1024 };
const DURATIONS: Scale = { format: millisecondsText, least: 10 };

export function trafficCharts(hour: Hour): readonly HTMLElement[] {
  return [
    speed(hour, 'Requests', 'requests', RATES),
    errors(hour, 'Failed requests', 'errors'),
    speed(hour, 'Received', 'received_bytes', BYTE_RATES),
    speed(hour, 'Sent', 'sent_bytes', BYTE_RATES),
    latency(hour),
  ].map((series) => chart(hour, series));
}

export function repairCharts(hour: Hour): readonly HTMLElement[] {
  return [
    speed(hour, 'Written by repairs and moves', 'repaired_bytes', BYTE_RATES),
    errors(hour, 'Failed repairs', 'failed_repairs'),
  ].map((series) => chart(hour, series));
}

/** Describes the period of the charts, which is shorter if all nodes started within the hour. */
export function hourText(hour: Hour): string {
  const untilMs = Date.parse(hour.until);
  if (Number.isNaN(untilMs)) return 'No traffic has been recorded yet.';
  const since = clockText(untilMs - hour.samples.length * hour.seconds * 1000);
  const isWhole = hour.samples.length * hour.seconds >= HOUR_S;
  return isWhole
    ? `${since} to ${clockText(untilMs)}, total of all nodes`
    : `Counted since ${since}, total of all nodes`;
}

function speed(hour: Hour, title: string, count: Count, scale: Scale): Series {
  const { format } = scale;
  const values = hour.samples.map((sample) => sample[count] / hour.seconds);
  const highest = highestOf(values);
  const summary = highest === 0 ? 'none' : `at most ${format(highest)}`;
  return { title, values, scale, now: format(values.at(-1) ?? 0), summary };
}

/** Summarizes errors by their total and the time of the last one, because even one matters. */
function errors(hour: Hour, title: string, count: Count): Series {
  const values = hour.samples.map((sample) => sample[count]);
  const total = values.reduce((sum, value) => sum + value, 0);
  const since = values.length - 1 - values.findLastIndex((value) => value > 0);
  const lastMs = Date.parse(hour.until) - since * hour.seconds * 1000;
  const summary = total === 0 ? 'none' : `the last at ${clockText(lastMs)}`;
  return { title, values, scale: COUNTS, now: total.toLocaleString(), summary };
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
    scale: DURATIONS,
    now: latest === undefined ? '–' : millisecondsText(latest),
    summary: highest === 0 ? 'none' : `highest average ${millisecondsText(highest)}, ${all}`,
  };
}

function spanOf({ samples, seconds }: Hour): number {
  return SPANS_S.find((spanS) => spanS >= (samples.length - 1) * seconds) ?? HOUR_S;
}

function millisecondsText(milliseconds: number): string {
  return milliseconds < 1000
    ? `${milliseconds.toFixed(milliseconds < 10 ? 1 : 0)} ms`
    : `${(milliseconds / 1000).toFixed(1)} s`;
}

const WIDTH = 300;
const HEIGHT = 100;

interface Series {
  readonly title: string;
  /** One for each moment, the newest last; undefined: there was nothing to measure. */
  readonly values: readonly (number | undefined)[];
  readonly scale: Scale;
  /** The summary values, shown next to the title and below the line. */
  readonly now: string;
  readonly summary: string;
}

/** The plot is stretched to the width of the page, so the labels of its axes are HTML around it. */
function chart(hour: Hour, { title, values, scale, now, summary }: Series): HTMLElement {
  const top = axisTop(highestOf(values), scale.least, scale.base);
  const ticks = [1, 0.5, 0];
  const grid = ticks.map((tick) => {
    const y = String(HEIGHT * tick);
    return svg('line', { x1: '0', x2: String(WIDTH), y1: y, y2: y });
  });
  const line = svg('path', { d: pathOf(values, spanOf(hour) / hour.seconds + 1, top) });
  const valueLabels = ticks.map((tick) => (tick === 0 ? '0' : scale.format(top * tick).replace('.0', '')));
  const untilMs = Date.parse(hour.until);
  const timeLabels = Number.isNaN(untilMs)
    ? []
    : ticks.map((tick) => clockText(untilMs - tick * spanOf(hour) * 1000));
  const axis = (kind: string, labels: readonly string[]): HTMLElement =>
    h('div', { class: kind }, ...labels.map((label) => h('span', {}, label)));
  const plot = svg('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none' }, grid, line);
  return h(
    'figure',
    { class: 'chart' },
    h('figcaption', {}, h('span', {}, title), h('strong', {}, now)),
    h(
      'div',
      { class: 'plot', 'aria-hidden': 'true' },
      axis('values', valueLabels),
      plot,
      axis('times', timeLabels),
    ),
    h('small', {}, summary),
  );
}

/** What was not measured is a gap; a value between two gaps is a point. */
function pathOf(values: readonly (number | undefined)[], places: number, top: number): string {
  const missing = places - values.length;
  const steps = values.map((value, index) => {
    if (value === undefined) return '';
    const x = (WIDTH * (missing + index)) / Math.max(1, places - 1);
    const y = HEIGHT * (1 - value / top);
    const at = `${x.toFixed(1)} ${y.toFixed(1)}`;
    return values[index - 1] === undefined ? `M${at}L${at}` : `L${at}`;
  });
  return steps.join('');
}

function highestOf(values: readonly (number | undefined)[]): number {
  return values.reduce<number>((highest, value = 0) => Math.max(highest, value), 0);
}
