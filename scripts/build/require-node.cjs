// Loaded by the launchers before anything else, to tell an old Node.js from a new one. An old one has to understand this file,
// so it keeps to the JavaScript of 2009.
'use strict';

var needed = /\d+\.\d+/.exec(require('../package.json').engines.node)[0];

function isOlder(version, than) {
  var has = version.split('.');
  var wants = than.split('.');
  return Number(has[0]) === Number(wants[0])
    ? Number(has[1]) < Number(wants[1])
    : Number(has[0]) < Number(wants[0]);
}

if (isOlder(process.versions.node, needed)) {
  var found = process.execPath + ' is ' + process.versions.node;
  var mend = 'Install a newer one, or put it first on PATH.';
  process.stderr.write('predastore needs Node.js ' + needed + ' or newer, and ' + found + '. ' + mend + '\n');
  process.exit(2);
}
