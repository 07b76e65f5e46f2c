// Tells the replacements of Node's modules and globals which process calls them.
//
// Every event runs in one process, and all of its promises continue before the next event begins. The process
// of the last event is therefore the caller, also after an `await`.

import { SimProcess } from '../../../sim-process.ts';
import type { OsProcess } from '../os-process.ts';

export function runningProcess(): OsProcess {
  return SimProcess.running as OsProcess;
}
