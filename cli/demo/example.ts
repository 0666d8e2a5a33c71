/**
 * The demo's function. It scans one array repeatedly, so it is slow unless the array fits into the function's cache
 * ways.
 */
import { spawnSync } from 'node:child_process';

export interface Example {
  readonly fileName: string;
  readonly command: string;
  readonly source: string;
  readonly inputSize: number;
}

/** The size of the scanned array, which fills three and a half cache ways on a demo node. */
const ARRAY_BYTES = 450_000;
const SCANS = 200;

/**
 * The Python source of the demo's function. The program sleeps at the end, so that the demo has time to draw its cache
 * ways. The cache simulation does not count the sleep.
 */
const PYTHON = `"""Scans an array of N bytes ${SCANS} times: python3 scan.py N"""
import sys, time

n = int(sys.argv[1])
array = bytearray(n)
array[n - 1] = 1
print("scanned", sum(array.find(1) + 1 for _ in range(${SCANS})), flush=True)
time.sleep(1.2)
`;

const JAVASCRIPT = `// Scans an array of N bytes ${SCANS} times: node scan.js N
const n = Number(process.argv[2]);
const array = Buffer.alloc(n);
array[n - 1] = 1;
let scanned = 0;
for (let i = 0; i < ${SCANS}; i += 1) scanned += array.indexOf(1) + 1;
console.log('scanned', scanned);
setTimeout(() => {}, 1200);
`;

/** Uses Python if it is installed, and otherwise the current Node executable. */
export function chooseExample(): Example {
  const python = findPython();
  return python !== null
    ? { fileName: 'scan.py', command: `${python} -I -S`, source: PYTHON, inputSize: ARRAY_BYTES }
    : { fileName: 'scan.js', command: `'${process.execPath}'`, source: JAVASCRIPT, inputSize: ARRAY_BYTES };
}

/**
 * Finds the real interpreter. `python3` may be a pyenv or asdf shim that starts about thirty programs, and a benchmark
 * would simulate the cache for each of them.
 */
function findPython(): string | null {
  const script = 'import sys; print(sys.executable)';
  const { status, stdout } = spawnSync('python3', ['-c', script], { encoding: 'utf8' });
  if (status !== 0) return null;
  const path = stdout.trim();
  return /^\/[\w./-]+$/.test(path) ? path : 'python3';
}

/** The output that the program must print for `inputSize`. */
export function expectedOutput(inputSize: number): string {
  return `scanned ${SCANS * inputSize}\n`;
}
