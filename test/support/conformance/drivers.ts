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
// `done` also has `tags`, the map of a `TagSet`. In an input, `{ $tagging }`, `{ $tagSet }` and `{ $copySource }`
// stand for the result of that function of the client. Go's call `Open` also has `readAt(offset, bytes)` and
// `seek(offset, whence)`. `iterate(name, input, count)` takes that many items of an iterator, or all, and
// resolves with `{ items, error }`.
//
// A body is `{ file, kind, then }`. Its kind is `bytes`, `file`, which can be read again, or `stream`, which
// cannot, and has no known length. After the file's content, a stream may `fail` or `stall`.

import { describe } from '@jest/globals';
import { canBuildGoPrograms } from '../../../scripts/test/go-program.ts';
import { startGoDriver } from './go-driver.ts';
import { startTypeScriptDriver } from './typescript-driver.ts';

/** Declares the same tests for each client. `declare` receives the function that starts its driver, and the language. */
export function describeEachClient(declare) {
  describe('the TypeScript client', () => declare(startTypeScriptDriver, 'TypeScript'));
  (canBuildGoPrograms() ? describe : describe.skip)('the Go client', () => declare(startGoDriver, 'Go'));
}
