// Draws a line chart of the last hour as SVG.

import { h, svg } from './dom.ts';

const WIDTH = 300;
const HEIGHT = 56;

export interface Series {
  readonly title: string;
  /** One for each moment, the newest last; undefined: there was nothing to measure. */
  readonly values: readonly (number | undefined)[];
  /** How many values the whole width has. */
  readonly places: number;
  /** What it comes to, beside the title and below the line. */
  readonly now: string;
  readonly summary: string;
}

export function chart({ title, values, places, now, summary }: Series): HTMLElement {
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
export function pathOf(values: readonly (number | undefined)[], places: number): string {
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

export function highestOf(values: readonly (number | undefined)[]): number {
  return values.reduce<number>((highest, value = 0) => Math.max(highest, value), 0);
}
