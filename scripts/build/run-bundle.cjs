// Runs the bundle of a program with its V8 code cache. The build copies this file to
// dist/src/bin/predastore.cjs and s3d.cjs (see bundle-programs.ts).
//
// V8 rejects a cache of another version of Node.js and compiles the source instead, which costs about 0.1 s.
// `writeCodeCache` makes a cache for the Node.js that calls it.
'use strict';

const { Buffer } = require('node:buffer');
const { existsSync, readFileSync, renameSync, writeFileSync } = require('node:fs');
const { Script } = require('node:vm');

const BUNDLE = __filename.replace(/cjs$/, 'bundle.cjs');
const CACHE = __filename.replace(/cjs$/, 'bundle.cache');

/** The bundle is one function expression. */
function compile(filename, cachedData) {
  return new Script(readFileSync(BUNDLE, 'utf8'), { filename, cachedData });
}

/** The entry points that bundle-programs.ts defines. */
function programOf(script) {
  const program = {};
  script.runInThisContext()(program, require, __dirname);
  return program;
}

async function writeCodeCache() {
  const { setFlagsFromString } = require('node:v8');
  // A cache records the name, and must not depend on the directory of the build. The name is copied, because
  // V8 stores a substring together with the string that it came from.
  const name = Buffer.from(require('node:path').basename(BUNDLE)).toString();
  const script = compile(name, undefined);
  const program = programOf(script);
  // V8 then compiles the methods of a module together with the module, and not at their first call.
  setFlagsFromString('--no-lazy');
  await program.loadCommonModules();
  // A cache records the flags, which must be those of a normal start.
  setFlagsFromString('--lazy');
  writeFileSync(`${CACHE}.tmp`, script.createCachedData());
  renameSync(`${CACHE}.tmp`, CACHE);
}

function load() {
  return compile(BUNDLE, existsSync(CACHE) ? readFileSync(CACHE) : undefined);
}

if (require.main === module) programOf(load()).run();
else module.exports = { load, writeCodeCache };
