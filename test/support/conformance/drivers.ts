// Gives the conformance suite one interface to both clients. A driver's `start` begins a call:
//
//   done         resolves with `{ output, warnings, verification }` or
//                `{ error: { code, message, outcomeUnknown } }`
//   read(bytes)  reads that much of a download, or all, and resolves with `{ lengthBytes, md5, error }`
//   readAgain()  begins to read the same download a second time
//   cancel()     aborts the signal, or cancels the context
//   close()      gives up the body of a download
//   stalled()    resolves when the client has read all of a source that then stalls
//
// A body is `{ file, kind, then }`. Its kind is `bytes`, `file`, which can be read again, or `stream`, which
// cannot, and has no known length. After the file's content, a stream may `fail` or `stall`.

import { describe } from '@jest/globals';
import { canBuildGoPrograms } from '../../../scripts/test/go-program.ts';
import { startGoDriver } from './go-driver.ts';
import { startTypeScriptDriver } from './typescript-driver.ts';

/** Declares the same tests for each client. `declare` receives the function that starts its driver. */
export function describeEachClient(declare) {
  describe('the TypeScript client', () => declare(startTypeScriptDriver));
  (canBuildGoPrograms() ? describe : describe.skip)('the Go client', () => declare(startGoDriver));
}
