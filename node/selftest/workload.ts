/**
 * The program that the self-test measures. It is JavaScript, so an installed package needs no compiler for it.
 *
 * `chase` follows a random cycle through INPUT_SIZE bytes, one cache line per step, and prints nanoseconds per step.
 * Start-up and warm-up are not timed. `stream` prints a line, and then sweeps INPUT_SIZE bytes until it is killed.
 */
export const WORKLOAD = `
const { writeSync } = require('node:fs');
const { mode, ms } = JSON.parse(process.env.FSCHED_PARAMETERS);
const STRIDE = 16;
const BATCH = 20000;
const lines = Math.floor(Number(process.argv[2]) / 64);
const memory = new Int32Array(lines * STRIDE);

function sweep() {
  for (let i = 0; i < memory.length; i += STRIDE) memory[i] += 1;
}

function chase(from) {
  let at = from;
  for (let step = 0; step < BATCH; step++) at = memory[at];
  return at;
}

if (mode === 'stream') {
  sweep();
  writeSync(1, 'ready\\n');
  while (performance.now() < ms) sweep();
} else {
  // Sattolo's algorithm yields a single cycle through all lines.
  for (let i = 0; i < lines; i++) memory[i * STRIDE] = i * STRIDE;
  for (let i = lines - 1; i > 0; i--) {
    const other = Math.floor(Math.random() * i) * STRIDE;
    const next = memory[i * STRIDE];
    memory[i * STRIDE] = memory[other];
    memory[other] = next;
  }
  let at = 0;
  for (let steps = 0; steps < lines + 25 * BATCH; steps += BATCH) at = chase(at);
  // CPU time leaves out the time that other processes take on this CPU.
  const before = process.cpuUsage();
  const end = performance.now() + ms;
  let steps = 0;
  do {
    at = chase(at);
    steps += BATCH;
  } while (performance.now() < end);
  const { user, system } = process.cpuUsage(before);
  writeSync(1, (1000 * (user + system)) / steps + ' ' + at + '\\n');
}
`;
