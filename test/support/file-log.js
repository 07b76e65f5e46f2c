// A Jest reporter that appends one line for each test file to a log: seconds, skipped tests and path.
// .ci/run reads it to print the slowest files.

import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';

export default class FileLog {
  constructor({ rootDir }, { path }) {
    this.rootDir = rootDir;
    this.path = path;
  }

  onTestResult(_test, { perfStats, numPendingTests, testFilePath }) {
    const seconds = ((perfStats.end - perfStats.start) / 1000).toFixed(1);
    appendFileSync(this.path, `${seconds} ${numPendingTests} ${relative(this.rootDir, testFilePath)}\n`);
  }
}
