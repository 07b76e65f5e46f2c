// Writes results to standard output, and messages and progress to standard error, so that a pipe receives
// only results.

import { jsonText } from '../json-output.ts';
import { drawLine, printMessage, textFor } from '../terminal.ts';
import { outputDelivered } from '../../../base/platform/exit.ts';

export interface Output {
  /** Results are JSON lines. */
  readonly json: boolean;
  /** Messages go to a terminal, so a progress bar may be drawn. */
  readonly isTerminal: boolean;
  /** Writes the bytes unchanged. Text goes through `result` or `writeLines`. */
  write(bytes: string | Uint8Array): Promise<void>;
  /** One line for a person. */
  log(line: string): void;
  /** Replaces the previously drawn line. An empty line erases it. */
  draw(line: string): void;
}

export function processOutput(json: boolean, quiet: boolean): Output {
  const { stdout, stderr } = process;
  return {
    json,
    isTerminal: stderr.isTTY && !quiet,
    write: async (bytes) => {
      await new Promise<void>((resolve, reject) => {
        stdout.write(bytes, (error) => (error == null ? resolve() : reject(error)));
      });
      // The messages between the results must not pile up either.
      if (stderr.writableNeedDrain) await outputDelivered();
    },
    log: (line) => {
      if (!quiet) printMessage(line);
    },
    draw: (line) => drawLine(stderr, line),
  };
}

/** One result: its JSON, or its lines. */
export function result(output: Output, document: object, ...lines: readonly string[]): Promise<void> {
  return writeLines(output, output.json ? [jsonText(document)] : lines);
}

export function writeLines(output: Output, lines: readonly string[]): Promise<void> {
  return output.write(textFor(process.stdout, lines));
}
