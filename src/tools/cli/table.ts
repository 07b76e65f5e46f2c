// Lays out rows of text as a table with left-aligned columns.

import { escapedFor } from './terminal.ts';

export function tableLines(cells: readonly (readonly string[])[]): readonly string[] {
  // An escape is wider than its character.
  const rows = cells.map((row) => row.map((cell) => escapedFor(process.stdout, cell)));
  const widths: number[] = [];
  for (const row of rows) row.forEach((cell, at) => (widths[at] = Math.max(widths[at] ?? 0, cell.length)));
  return rows.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}
