/** Runs a kill helper beside a process of its user and one of root, and prints which of them survive. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { killFromProtectedHelper, killFromShell } from '../../../../node/worker/isolation/user-killer.ts';

assert.equal(process.pid, 1, 'a faulty helper must not reach processes outside this PID namespace');
const user = { uid: 60_123, gid: 60_123 };
const helper = process.argv[2] === 'shell' ? killFromShell : killFromProtectedHelper;

/** Ends a process that is still alive, and returns whether it was. */
function survives(child: ChildProcess): () => Promise<boolean> {
  const exited = once(child, 'exit');
  return async () => {
    child.kill('SIGTERM');
    return (await exited)[1] === 'SIGTERM';
  };
}

const own = survives(spawn('sleep', ['1000'], { ...user, cwd: '/' }));
const root = survives(spawn('sleep', ['1000']));
const reached = await helper(user, 120_000);
console.log(JSON.stringify({ reached, own: await own(), root: await root() }));
