// Chooses the upper end of a chart's value axis.

/**
 * The smallest round value that is at least `highest` and `least`, and whose half is round too. `base` is the
 * factor between the units of the values, 1024 for bytes.
 */
export function axisTop(highest: number, least: number, base = 1000): number {
  const needed = Math.max(highest, least);
  let unit = 1;
  while (needed > unit * base) unit *= base;
  const steps = [1, 2, 4, 6, 10, 20, 40, 60, 100, 200, 400, 600];
  return unit * (steps.find((step) => step * unit >= needed) ?? base);
}
