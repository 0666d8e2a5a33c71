/** `node bare-spawn.mjs PROGRAM RUNS AT_ONCE` spawns the program RUNS times and prints the timings. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

const [program, runs, atOnce] = process.argv.slice(2);
const ms = [];
let left = Number(runs);
async function startInTurn() {
  while (left > 0) {
    left -= 1;
    const startedMs = performance.now();
    await once(spawn('/bin/sh', [program, '1'], { stdio: 'ignore' }), 'exit');
    ms.push(performance.now() - startedMs);
  }
}
const begunMs = performance.now();
await Promise.all(Array.from({ length: Number(atOnce) }, startInTurn));
console.log(JSON.stringify({ ms, seconds: (performance.now() - begunMs) / 1000 }));
