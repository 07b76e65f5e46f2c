// Charts the throughput, latency, errors and repairs that the nodes recorded in the last hour.

import type { ReplyOf } from '../contracts/operations.ts';
import { chart, highestOf, type Series } from './chart.ts';
import { bytesText, clockText, countText, rateText } from './format.ts';

export type Hour = ReplyOf<'AdminTraffic'>;
type Sample = Hour['samples'][number];
type Count = keyof Sample;

const HOUR_S = 3600;

export function trafficCharts(hour: Hour): readonly HTMLElement[] {
  return [
    speed(hour, 'Requests', 'requests', rateText),
    errors(hour, 'Requests that failed', 'errors'),
    speed(hour, 'Received', 'received_bytes', bytesRateText),
    speed(hour, 'Sent', 'sent_bytes', bytesRateText),
    latency(hour),
  ].map(chart);
}

export function repairCharts(hour: Hour): readonly HTMLElement[] {
  return [
    speed(hour, 'Written by repairs and moves', 'repaired_bytes', bytesRateText),
    errors(hour, 'Repairs that failed', 'failed_repairs'),
  ].map(chart);
}

/** What the charts show. Nodes that were started within the hour, all of them, know less. */
export function hourText(hour: Hour): string {
  const untilMs = Date.parse(hour.until);
  if (Number.isNaN(untilMs)) return 'No traffic has been recorded yet.';
  const since = clockText(untilMs - hour.samples.length * hour.seconds * 1000);
  const isWhole = hour.samples.length >= placesOf(hour);
  return isWhole
    ? `${since} to ${clockText(untilMs)}, all nodes together`
    : `Counted since ${since}, all nodes together`;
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
