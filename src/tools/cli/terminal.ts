// Writes all text of the command line, and escapes it if the stream is a terminal.
//
// Tenants, providers and file systems choose parts of that text. A terminal would interpret their control
// characters, so they could clear the screen or forge lines. Callers therefore pass lines, and a line break
// inside one counts as data. A pipe or a file receives the text unchanged.

import { escapedControls } from '../../base/core/text.ts';

type Stream = Pick<NodeJS.WriteStream, 'isTTY'>;

const ERASE_LINE = '\r\u001b[2K';
const CLEAR_SCREEN = '\u001b[H\u001b[J';

export function escapedFor(stream: Stream, line: string): string {
  return stream.isTTY ? escapedControls(line) : line;
}

/** The lines as one text that ends with a line break. */
export function textFor(stream: Stream, lines: readonly string[]): string {
  return `${lines.map((line) => escapedFor(stream, line)).join('\n')}\n`;
}

export function printLines(stream: NodeJS.WriteStream, lines: readonly string[]): void {
  stream.write(textFor(stream, lines));
}

/** Prints to standard error, so that a pipe receives only results. */
export function printMessage(...lines: readonly string[]): void {
  printLines(process.stderr, lines);
}

/** Replaces the line that the cursor of a terminal is in. */
export function drawLine(terminal: NodeJS.WriteStream, line: string): void {
  terminal.write(ERASE_LINE + escapedFor(terminal, line));
}

/** Replaces all that a terminal shows. */
export function drawScreen(terminal: NodeJS.WriteStream, lines: readonly string[]): void {
  terminal.write(CLEAR_SCREEN + textFor(terminal, lines));
}
