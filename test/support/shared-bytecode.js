// Makes a worker of Jest compile each CommonJS module once, instead of once for each test file.
//
// Every file gets its own instances of Jest's matchers, the AWS SDK and the NATS client, which Jest compiles with
// `vm.compileFunction`. A `vm.Script` keeps its bytecode, and still creates new instances in each context.

import vm from 'node:vm';

const modules = new Map();

vm.compileFunction = (source, parameters, { filename, parsingContext, importModuleDynamically }) => {
  let module = modules.get(filename);
  if (module?.source !== source) modules.set(filename, (module = compile(source, parameters, filename)));
  module.importModule = importModuleDynamically;
  return module.script.runInContext(parsingContext);
};

function compile(source, parameters, filename) {
  const module = { source };
  module.script = new vm.Script(`(function (${parameters}) {\n${source.replace(/^#!/, '//')}\n})`, {
    filename,
    lineOffset: -1,
    importModuleDynamically: (...args) => module.importModule(...args),
  });
  return module;
}
