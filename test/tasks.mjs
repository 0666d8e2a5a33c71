/**
 * Runs `npm test`, `npm run bench`, `npm run simulate` and `npm run research`, each with `-- NAME [OPTIONS]`.
 * It is plain JavaScript, because a fresh clone may be started with an older Node.
 */
import { spawn, spawnSync } from 'node:child_process';
import { constants } from 'node:os';
import { findWorkingNode, packageRoot } from '../cli/bin/launch.mjs';
import { chooseTask, describeTasks, isHelp, TASKS } from './task-table.mjs';

const [kind, ...words] = process.argv.slice(2);
const task = chooseTask(kind, words);
if (task === null) {
  const isAsked = words.length === 0 || isHelp(words[0]);
  if (isAsked) console.log(describeTasks(kind));
  else console.error(`unknown name "${words[0]}"\n\n${describeTasks(kind)}`);
  process.exit(isAsked ? 0 : 2);
}

const options = { cwd: packageRoot, stdio: 'inherit' };
const preparation = TASKS[kind].needsBuild ? '--prepare' : '--install-only';
const { status } = spawnSync(process.execPath, ['cli/bin/dev.mjs', preparation], options);
if (status !== 0) process.exit(status ?? 1);

const child = spawn(findWorkingNode(), task, options);
// A terminal sends Ctrl-C to the task too, which may need time to stop its daemons.
process.on('SIGINT', () => {});
process.on('SIGTERM', () => child.kill());
child.on('exit', (code, signal) => process.exit(code ?? 128 + constants.signals[signal]));
