/**
 * Makes a clone ready and runs `fsched` from it:
 *
 *     node cli/bin/dev.mjs COMMAND…         installs and builds where needed, and runs the command
 *     node cli/bin/dev.mjs --prepare        only installs and builds where needed
 *     node cli/bin/dev.mjs --install-only   only installs where needed
 *     node cli/bin/dev.mjs --build-only     installs where needed, and builds in any case
 *
 * Plain JavaScript without dependencies, because it is what installs them.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { functionUrlFlags } from './dev-urls.mjs';
import { bundle, findWorkingNode, launch, packageRoot } from './launch.mjs';

const [first, ...rest] = process.argv.slice(2);
const runsCommand = !['--install-only', '--prepare', '--build-only'].includes(first);
/** A user who waits for a command sees only progress and errors. `fsched doctor` names the missing optional parts. */
const isQuiet = runsCommand && process.stderr.isTTY === true;

const say = (sentence) => process.stderr.write(`fsched: ${sentence}\n`);
const readJson = (path) => JSON.parse(readFileSync(path, 'utf8'));

/**
 * Runs one step. Its output goes to standard error, because standard output belongs to the command. A step with
 * `skipNotice` is optional: it runs silently, and if it fails, the notice is printed instead of its errors.
 */
function step(what, file, args, skipNotice = null) {
  if (!isQuiet || skipNotice === null) say(what);
  const stdio = skipNotice === null ? ['ignore', isQuiet ? 'ignore' : 2, 2] : 'ignore';
  const env = isQuiet
    ? { ...process.env, npm_config_progress: 'false', FSCHED_QUIET_BUILD: '1' }
    : process.env;
  // Ctrl-C reaches both the step and this process, so no signal handler is needed to clean up.
  const { status, signal, error } = spawnSync(file, args, { cwd: packageRoot, stdio, env });
  if (status === 0) return;
  if (skipNotice !== null && signal === null) return isQuiet ? undefined : say(skipNotice);
  if (signal === 'SIGINT') process.exit(130);
  const why = error === undefined ? `it exited with ${signal === null ? status : signal}` : error.message;
  say(`${[file, ...args].join(' ')} failed: ${why}.`);
  process.exit(1);
}

/** Takes the build lock, because several nodes may be started from a fresh clone at the same time. */
function lock() {
  const path = join(packageRoot, 'dist', 'dev-lock.tmp');
  mkdirSync(dirname(path), { recursive: true });
  const release = () => rmSync(path, { force: true });
  for (let isWaiting = false; ; isWaiting = true) {
    try {
      writeFileSync(path, String(process.pid), { flag: 'wx' });
      process.once('exit', release);
      return release;
    } catch (error) {
      if (error.code !== 'EEXIST') throw error;
    }
    if (!isHeld(path)) rmSync(path, { force: true });
    else if (!isWaiting) say('waiting for another install or build in this directory …');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
  }
}

/** Whether the lock's owner is still alive. A killed process leaves its lock file behind. */
function isHeld(path) {
  try {
    const pid = Number(readFileSync(path, 'utf8'));
    // An empty file means that the owner has not written its pid yet.
    return pid === 0 || process.kill(pid, 0);
  } catch (error) {
    return error.code === 'EPERM';
  }
}

/** This marker exists while install scripts run, because npm does not record whether they finished. */
const unfinished = join(packageRoot, 'node_modules', '.unfinished');

/** Why an install is needed, or null if the installed packages match the lock file. */
function missingInstall() {
  const installedPath = join(packageRoot, 'node_modules', '.package-lock.json');
  if (!existsSync(installedPath)) return 'nothing is installed yet';
  if (existsSync(unfinished)) return 'the last installation was interrupted';
  const wanted = readJson(join(packageRoot, 'package-lock.json')).packages;
  const installed = readJson(installedPath).packages;
  for (const [path, { version, optional, devOptional }] of Object.entries(wanted)) {
    if (path === '') continue;
    const there = installed[path];
    if (there === undefined) {
      if (!optional && !devOptional) return `${path} is missing`;
    } else if (there.version !== version) {
      return `${path} is ${there.version}, not ${version}`;
    }
  }
  return findWorkingNode() === null ? 'Node 26 is missing' : null;
}

function install() {
  const reason = missingInstall();
  if (reason === null) return;
  // Under `npm start`, these variables locate the calling npm and its Node, regardless of PATH.
  const { npm_execpath: npm, npm_node_execpath: node } = process.env;
  const run = (what, args, skipNotice = null) => {
    const quiet = [...args, '--no-audit', '--no-fund', '--loglevel=error'];
    // If that Node is the one in node_modules, it is gone between `npm ci` and `npm rebuild`.
    const hasBoth = npm !== undefined && node !== undefined && existsSync(npm) && existsSync(node);
    if (hasBoth) step(what, node, [npm, ...quiet], skipNotice);
    else step(what, 'npm', quiet, skipNotice);
  };
  // Install scripts run with the user's privileges, so run only those in `allowScripts`. Newer versions of npm honour
  // that list themselves, but older ones run every script.
  const { allowScripts } = readJson(join(packageRoot, 'package.json'));
  const { optionalDependencies } = readJson(join(packageRoot, 'packaging/native-tensorflow/package.json'));
  const allowed = Object.keys(allowScripts).filter((name) => allowScripts[name]);
  const isOptional = (name) => name in optionalDependencies;
  run(`installing the dependencies with npm (${reason}) …`, ['ci', '--ignore-scripts']);
  writeFileSync(unfinished, '');
  run('building native packages …', ['rebuild', ...allowed.filter((name) => !isOptional(name))]);
  for (const name of allowed.filter(isOptional)) {
    const notice = `continuing without ${name}, which failed to install; to retry: npm rebuild ${name}`;
    run(`building ${name} (optional) …`, ['rebuild', name], notice);
  }
  rmSync(unfinished);
}

/** Milliseconds since the epoch of the newest change to anything that ends up in the bundle. */
function newestSource() {
  const rooms = ['cli', 'client', 'node', 'protocols', 'predictor'].map((room) => join(packageRoot, room));
  const files = rooms.flatMap((room) =>
    readdirSync(room, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath || entry.path, entry.name)),
  );
  files.push(join(packageRoot, 'package.json'), join(packageRoot, 'node_modules', '.package-lock.json'));
  return Math.max(...files.map((file) => statSync(file).mtimeMs));
}

function buildBundle(always) {
  if (!always && existsSync(bundle) && statSync(bundle).mtimeMs >= newestSource()) return;
  step('building dist/ …', findWorkingNode(), [join(packageRoot, 'cli', 'bin', 'build.mjs')]);
}

const release = lock();
install();
if (first !== '--install-only') buildBundle(first === '--build-only');
release();
if (first === 'start') launch([first, ...(await functionUrlFlags(rest, process.env)), ...rest]);
else if (runsCommand) launch(process.argv.slice(2));
