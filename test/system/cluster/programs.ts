/** Small programs that tests upload. They run on Node, which is always installed. */
import { readdirSync } from 'node:fs';
import { readEnvironment } from '../../../node/base/os/procfs.ts';
import { eventually } from '../../support/eventually.ts';

/** The command that runs these programs: the Node executable of the test process. */
export const NODE = process.execPath;

/** Prints the sum of the squares below its input size. */
export const SQUARES = `
const n = Number(process.argv[2]);
let sum = 0;
for (let i = 0; i < n; i += 1) sum += i * i;
console.log(sum);
`;

/** Sleeps for INPUT_SIZE milliseconds, or until it is woken. */
export const SLEEPER = `
console.log('started');
let timer = setTimeout(done, Number(process.argv[2]));
process.on('SIGURG', done);
function done() {
  if (timer === null) return;
  clearTimeout(timer);
  timer = null;
  console.log('done');
}
`;

/** An input size with which `SLEEPER` never wakes by itself, however slow the machine is. */
export const UNTIL_WOKEN = 3_600_000;

/** Prints its input size and parameters. */
export const ECHO = `
let text = '';
process.stdin.on('data', (chunk) => { text += chunk; }).on('end', () => {
  console.log(JSON.stringify({ size: process.argv[2], stdin: text, variable: process.env.FSCHED_PARAMETERS ?? null }));
});
`;

/** Returns the pids of a run's live processes. */
export function processesOf(runId: string): number[] {
  const pids = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number);
  return pids.filter((pid) => readEnvironment(pid)?.includes(`FSCHED_RUN_ID=${runId}\0`));
}

/** Keeps waking the `SLEEPER` processes of these runs, including restarted attempts, until `work` settles. */
export async function wakeUntil<T>(work: Promise<T>, runIds: readonly string[]): Promise<T> {
  let over = false;
  const end = work.finally(() => {
    over = true;
  });
  end.catch(() => {});
  await eventually(`the end of ${runIds.join(', ')}`, async () => {
    for (const pid of over ? [] : runIds.flatMap(processesOf)) wake(pid);
    return over;
  });
  return end;
}

/** SIGURG is ignored by default, so it cannot kill a process that is starting or exiting and has no handler. */
function wake(pid: number): void {
  try {
    process.kill(pid, 'SIGURG');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
