/** Runs the steps of `.ci/run`. A failure does not stop the others, and a step that has passed is not repeated. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { ROOT } from './suites.ts';
import { WorkRecord } from './work-record.ts';

export interface Step {
  /** A command of the shell. */
  readonly command: string;
  readonly limitSeconds: number;
  /** Shell commands that install what the command needs. */
  readonly prepare?: string;
}

export interface StepOptions {
  /** The directory of the records. */
  readonly records: string;
  /** Ends the running steps, and starts no others. */
  readonly signal: AbortSignal;
  readonly write: (text: string | Buffer) => void;
}

/** EX_UNAVAILABLE of sysexits.h. A step exits with it if this machine cannot run it, which is no fault of the tree. */
const UNAVAILABLE = 69;
const TIMED_OUT = 124;

export interface Outcome {
  readonly hasFailed: boolean;
  /** Says how the step ended, and lists its failed test files. */
  readonly text: string;
}

async function runStep(step: Step, options: StepOptions, isLive: boolean): Promise<Outcome> {
  const { command, limitSeconds, prepare = '' } = step;
  const { records, signal, write } = options;
  const record = new WorkRecord(join(records, command.replace(/\W+/g, '-')));
  if (record.passed().includes(command)) return { hasFailed: false, text: `passed earlier: ${command}` };
  if (signal.aborted) return { hasFailed: true, text: `NOT RUN: ${command}` };
  write(`\n=== ${command}${isLive ? '' : ' (in the background)'}\n`);
  const startedMs = performance.now();
  const child = spawn(
    join(ROOT, '.ci/contain'),
    [String(limitSeconds), 'bash', '-c', `${prepare}\n${command}`],
    {
      cwd: ROOT,
      env: { ...process.env, TEST_WORK_RECORD: record.path },
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  );
  const end = (): boolean => child.kill();
  signal.addEventListener('abort', end);
  const held: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', isLive ? write : (data) => held.push(data));
  const [status] = await once(child, 'close');
  signal.removeEventListener('abort', end);
  if (!isLive) write(`\n=== The output of ${command}\n${Buffer.concat(held)}`);
  const took = `${Math.round((performance.now() - startedMs) / 1000)} s`;
  if (status === UNAVAILABLE) return { hasFailed: false, text: `SKIPPED, as unavailable here: ${command}` };
  if (status === 0 && !signal.aborted) {
    record.add(command, true);
    return { hasFailed: false, text: `passed in ${took}: ${command}` };
  }
  const how = signal.aborted ? 'interrupted' : status === TIMED_OUT ? 'time limit' : `status ${status}`;
  return {
    hasFailed: true,
    text: [`FAILED after ${took} (${how}): ${command}`, ...record.failed()].join('\n  '),
  };
}

/** Runs the lanes beside each other, and the steps of each in order. Only the first lane prints as it runs. */
export async function runLanes(
  lanes: readonly (readonly Step[])[],
  options: StepOptions,
): Promise<Outcome[]> {
  const outcomes = lanes.map(async (steps, index) => {
    const own: Outcome[] = [];
    for (const step of steps) own.push(await runStep(step, options, index === 0));
    return own;
  });
  return (await Promise.all(outcomes)).flat();
}
