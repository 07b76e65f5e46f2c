// A Jest reporter that appends one line for each test file to a log: seconds, skipped tests, path and
// outcome. `make test-all` continues from such a log, and .ci/run prints the slowest files.

import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';

export default class FileLog {
  constructor({ rootDir }, { path }) {
    this.rootDir = rootDir;
    this.path = path;
  }

  onTestResult(_test, { perfStats, numPendingTests, numFailingTests, testExecError, testFilePath }) {
    const seconds = ((perfStats.end - perfStats.start) / 1000).toFixed(1);
    const outcome = numFailingTests === 0 && !testExecError ? 'passed' : 'failed';
    const file = relative(this.rootDir, testFilePath);
    appendFileSync(this.path, `${seconds} ${numPendingTests} ${file} ${outcome}\n`);
  }
}
