/**
 * Pre-warms Node. The shim is loaded with --require, so Node starts the script itself, as in a cold start. It preloads
 * only built-in modules that neither read variables nor print a warning when they load.
 */
export const NODE_SHIM = String.raw`
delete require.cache[__filename];
const option = process.execArgv.indexOf('--require=' + __filename);
if (option >= 0) process.execArgv.splice(option, 1);
// Worker threads inherit --require.
if (require('node:worker_threads').isMainThread) {
  const { closeSync, readFileSync } = require('node:fs');
  const names = /["'](?:node:)?(crypto|events|os|path|url|util|zlib|(?:fs|readline|stream|timers)(?:\/promises)?)["']/g;
  for (const [, name] of readFileSync(process.argv[1], 'latin1').matchAll(names)) try { require(name); } catch {}
  process.kill(process.pid, 'SIGSTOP');
  const request = JSON.parse(readFileSync(4, 'utf8'));
  closeSync(4);
  Object.assign(process.env, request.environment);
  process.argv.push(...request.arguments);
}
`;
