/**
 * The program that the self-test measures. It is JavaScript, so an installed package needs no compiler for it.
 *
 * It follows a random cycle through INPUT_SIZE bytes, one cache line per step, and prints nanoseconds per step. With
 * `evictBytes`, it sweeps that much other memory before each pass. Start-up, warm-up and sweeps are not timed.
 */
export const WORKLOAD = `
const { writeSync } = require('node:fs');
const { ms, evictBytes } = JSON.parse(process.env.FSCHED_PARAMETERS);
const STRIDE = 16;
const BATCH = 20000;
const lines = Math.floor(Number(process.argv[2]) / 64);
const memory = new Int32Array(lines * STRIDE);
const other = new Int32Array(evictBytes / 4).fill(1);

function chase(from, steps) {
  let at = from;
  for (let step = 0; step < steps; step++) at = memory[at];
  return at;
}

// Sattolo's algorithm yields a single cycle through all lines.
for (let i = 0; i < lines; i++) memory[i * STRIDE] = i * STRIDE;
for (let i = lines - 1; i > 0; i--) {
  const earlier = Math.floor(Math.random() * i) * STRIDE;
  const next = memory[i * STRIDE];
  memory[i * STRIDE] = memory[earlier];
  memory[earlier] = next;
}
let at = 0;
for (let steps = 0; steps < lines + 25 * BATCH; steps += BATCH) at = chase(at, BATCH);
const batch = evictBytes > 0 ? lines : BATCH;
const end = performance.now() + ms;
let steps = 0;
let microseconds = 0;
do {
  for (let i = 0; i < other.length; i += STRIDE) other[i] += 1;
  // CPU time leaves out the time that other processes take on this CPU.
  const before = process.cpuUsage();
  at = chase(at, batch);
  const { user, system } = process.cpuUsage(before);
  microseconds += user + system;
  steps += batch;
} while (performance.now() < end || microseconds === 0);
writeSync(1, (1000 * microseconds) / steps + ' ' + at + '\\n');
`;
