// Rewrites the bundle so that all processes share its functions and classes, but none of its variables. If
// each process had its own classes, V8 would meet too many kinds of object to optimize any function.
//
// Each top-level variable becomes an element of the array `$own`, which belongs to the running process. Each
// process runs the top-level statements of its modules itself, and so fills that array.

import { transform } from 'esbuild';

/** esbuild declares the variables of a module in one line, and assigns them in a function for `__esm`. */
const DECLARATION = /^var ([\w$, ]+);$/gm;
/** Only the entry point and its static imports have such variables, which all processes would share. */
const EAGER_VARIABLE = /^var (?!__|\w+_exports\d* = \{\};)[\w$]+ = (?!__esm\(|__commonJS\(|\(\) => ).*/m;
const CLASS = /^ {4}([\w$]+) = (class\b.*?(?: extends (.+))? \{\n[^]*?^ {4}\};)$/gm;
/** A static field or block, or a computed name, is evaluated together with its class. */
const CLASS_STATE = /^ {6}(static (?!(async |get )?#?\w+\()|(async |get )?\*?\[(?!Symbol\.))/m;
/** CommonJS modules hide their variables. Of these, only the NATS client is shared. */
const OWN_MODULE = /= (__esm|__commonJS)\((?=\{\n {2}(?!.*node_modules\/(@nats-io|tweetnacl)\/))/g;
/** What the NATS client keeps of its process. */
const NATS_STATE = [
  [
    /(?<=\.nuid = )new NuidImpl\(\)/g,
    '{ own: $perProcess(() => new NuidImpl()), next() { return this.own().next(); } }',
  ],
  [
    /(?<=var node_fs_1 = )require\("node:fs"\)/g,
    'new Proxy({}, { get: (_, name) => require("node:fs")[name] })',
  ],
] as const;

export interface SharedCode<Exports> {
  readonly exports: Exports;
  /** Creates the variables of a process. The result makes them the ones that the code uses. */
  newVariables(require: (name: string) => unknown, process: object): () => void;
}

/** Takes a CommonJS bundle whose entry point has only dynamic imports. Returns a script for a `SharedCode`. */
export async function withVariablesPerProcess(bundled: string): Promise<string> {
  const [eager] = EAGER_VARIABLE.exec(bundled) ?? [];
  if (eager !== undefined) throw new Error(`all processes would share this variable: ${eager}`);
  const declared = [...bundled.matchAll(DECLARATION)].flatMap(([, names]) => names!.split(', '));
  const own = new Set(['require', 'process', ...declared]);
  let text = shareClasses(bundled, own)
    .replaceAll(DECLARATION, '')
    .replaceAll(OWN_MODULE, '= $ownModule($1, ');
  for (const [from, to] of NATS_STATE) {
    if (text.match(from)?.length !== 1) throw new Error(`the NATS client must have this text once: ${from}`);
    text = text.replace(from, to);
  }
  const define = Object.fromEntries([...own].map((name, at) => [name, `$own${at}$${name}`]));
  const { code } = await transform(text, { define, legalComments: 'none' });
  return `(() => {
"use strict";
var ${['$own', `$count = ${own.size}`, 'module = {}', ...declared.filter((name) => !own.has(name))].join(', ')};
const $perProcess = (create, at = $count++) => () => ($own[at] ??= create());
const $ownModule = (wrap, body, own = $perProcess(() => wrap(body))) => () => own()();
${code.replaceAll(/\$own(\d+)\$([\w$]+)/g, '$own[$1 /* $2 */]')}
return {
  exports: module.exports,
  newVariables(...first) {
    const variables = Object.assign(Array($count).fill(undefined), first);
    return () => void ($own = variables);
  },
};
})()`;
}

/** Lets only the first process create each class that holds no state, and removes its name from `own`. */
function shareClasses(bundled: string, own: Set<string>): string {
  return bundled.replaceAll(CLASS, (statement, name: string, body: string, base = '') => {
    if (CLASS_STATE.test(body) || own.has(base) || !own.delete(name)) return statement;
    return `    ${name} ??= ${body}`;
  });
}
