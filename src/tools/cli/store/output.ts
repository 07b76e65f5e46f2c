// Writes results to standard output, and messages and progress to standard error, so that a pipe receives
// only results.

import { jsonText } from '../json-output.ts';

export interface Output {
  /** Results are JSON lines. */
  readonly json: boolean;
  /** Messages go to a terminal, so a progress bar may be drawn. */
  readonly isTerminal: boolean;
  write(bytes: string | Uint8Array): Promise<void>;
  /** One line for a person. */
  log(line: string): void;
  /** Replaces the previously drawn line. An empty line erases it. */
  draw(line: string): void;
}

const ERASE_LINE = '\r\u001b[2K';

export function processOutput(json: boolean, quiet: boolean): Output {
  const { stdout, stderr } = process;
  return {
    json,
    isTerminal: stderr.isTTY && !quiet,
    write: (bytes) =>
      new Promise((resolve, reject) => {
        stdout.write(bytes, (error) => (error == null ? resolve() : reject(error)));
      }),
    log: (line) => {
      if (!quiet) stderr.write(`${line}\n`);
    },
    draw: (line) => {
      stderr.write(ERASE_LINE + line);
    },
  };
}

/** One result: its JSON, or its line. */
export function result(output: Output, document: object, line: string): Promise<void> {
  return output.write(output.json ? `${jsonText(document)}\n` : `${line}\n`);
}
