/** The sources of the demo's two handlers. They need only Node. */

export interface Program {
  readonly fileName: string;
  readonly source: string;
}

/** Each step follows pointers through a table that fits in a last-level cache, but not in the caches of one core. */
export const LOOKUP: Program = {
  fileName: 'lookup.mjs',
  source: `const LINE = 16;
const LINES = (4 << 20) / 64;
const next = new Int32Array(LINES * LINE).map((_, index) => index);
// Sattolo's shuffle links all cache lines into one cycle.
for (let line = LINES - 1; line > 0; line--) {
  const other = Math.floor(Math.random() * line);
  [next[line * LINE], next[other * LINE]] = [next[other * LINE], next[line * LINE]];
}

export async function handler({ steps }) {
  const startMs = performance.now();
  let at = 0;
  for (let count = 10_000 * steps; count > 0; count--) at = next[at];
  return { ms: performance.now() - startMs, at };
}
`,
};

/** Copies 64 MiB again and again for `cpu_ms` of CPU time, and returns the time at which it finished each 16 MiB. */
export const STREAM: Program = {
  fileName: 'stream.mjs',
  source: `const MIB = 1 << 20;
const from = Buffer.alloc(64 * MIB, 1);
const to = Buffer.alloc(64 * MIB, 2);
const cpuMs = ({ user, system } = process.cpuUsage()) => (user + system) / 1000;

export async function handler(event) {
  const endMs = cpuMs() + event.cpu_ms;
  const finished = [];
  for (let piece = 1; cpuMs() < endMs; piece++) {
    // A larger copy would bypass the cache with non-temporal stores.
    const at = (piece * MIB / 4) % from.length;
    from.copy(to, at, at, at + MIB / 4);
    if (piece % 64 === 0) finished.push(Date.now());
  }
  return finished;
}
`,
};
