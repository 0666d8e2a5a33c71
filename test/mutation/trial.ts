/** Runs one test file in a child process, unchanged or with a mutant. As root, the process has only loopback. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import type { Profiler } from 'node:inspector';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { HANG_MS } from '../support/eventually.ts';
import { NO_NAMESPACE, UNSHARE } from '../support/loopback-only.ts';
import { ROOT } from './areas.ts';
import type { Mutant } from './operators.ts';

const SOURCE_DIRECTORIES = ['cli/', 'node/', 'predictor/', 'protocols/'];

/** Baseline runs load the hook too, so that a bug in the hook cannot make mutants look caught. */
const HOOK = './test/mutation/hook.ts';

export type Outcome = 'passed' | 'failed' | 'timed out';

/** A passing run of a test file without a mutant. */
export interface Baseline {
  readonly test: string;
  readonly durationMs: number;
  /** V8's block coverage of each loaded source file. Type stripping preserves offsets. */
  readonly coverage: Readonly<Record<string, readonly Profiler.CoverageRange[]>>;
}

type Edit = Pick<Mutant, 'file' | 'start' | 'end' | 'replacement'>;

/** Runs a test file until its first failure. The child's temporary files are removed even if the child is killed. */
async function runNode(test: string, variables: NodeJS.ProcessEnv, limitMs: number) {
  const { NODE_TEST_CONTEXT: _context, ...inherited } = process.env;
  const scratch = await mkdtemp(join(tmpdir(), 'fsched-mutant-'));
  const node = [
    process.execPath,
    '--max-old-space-size=1024',
    '--test-reporter=tap',
    `--import=${HOOK}`,
    test,
  ];
  const [command = '', ...rest] = NO_NAMESPACE ? node : ['unshare', ...UNSHARE, ...node];
  const child = spawn(command, rest, {
    cwd: ROOT,
    env: { ...inherited, AWS_EC2_METADATA_DISABLED: 'true', TMPDIR: scratch, ...variables },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  let stopped: Outcome | undefined;
  const stop = (outcome: Outcome): void => {
    stopped ??= outcome;
    child.kill('SIGKILL');
  };
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += chunk;
      if (/^\s*not ok /m.test(output)) stop('failed');
    });
  const timer = setTimeout(stop, limitMs, 'timed out');
  const [code] = await once(child, 'close');
  clearTimeout(timer);
  await rm(scratch, { recursive: true, force: true });
  return { outcome: stopped ?? (code === 0 ? 'passed' : 'failed'), output };
}

/**
 * Runs the test file without a mutant, and returns its duration and coverage.
 * @throws if the test file does not pass, because every mutant would then count as caught
 */
export async function measureBaseline(test: string): Promise<Baseline> {
  const directory = await mkdtemp(join(tmpdir(), 'fsched-coverage-'));
  try {
    const begunMs = performance.now();
    // V8 reports no block coverage for code from the compile cache.
    const variables = { NODE_V8_COVERAGE: directory, NODE_DISABLE_COMPILE_CACHE: '1' };
    const { outcome, output } = await runNode(test, variables, HANG_MS);
    if (outcome !== 'passed') throw new Error(`${test} ${outcome} without a mutant:\n${output}`);
    const durationMs = performance.now() - begunMs;
    const report = (await readdir(directory)).find((name) => name.endsWith('-0.json')) ?? '';
    const { result }: Profiler.TakePreciseCoverageReturnType = JSON.parse(
      await readFile(join(directory, report), 'utf8'),
    );
    const files = result
      .filter(({ url }) =>
        SOURCE_DIRECTORIES.some((name) => url.startsWith(pathToFileURL(join(ROOT, name)).href)),
      )
      .map(({ url, functions }) => [
        relative(ROOT, fileURLToPath(url)),
        functions.flatMap(({ ranges }) => ranges),
      ]);
    return { test, durationMs, coverage: Object.fromEntries(files) };
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Whether the test executes the mutated code. Ranges nest, and the innermost one decides. */
export function reaches({ coverage }: Baseline, { file, start, end }: Edit): boolean {
  const around = (coverage[file] ?? []).filter((each) => each.startOffset <= start && end <= each.endOffset);
  const [innermost] = around.sort((a, b) => a.endOffset - a.startOffset - (b.endOffset - b.startOffset));
  return innermost !== undefined && innermost.count > 0;
}

/**
 * A timeout counts as a caught mutant, but a busy machine causes timeouts too. So a timeout stands only if the test
 * then passes without the mutant in half the time. Otherwise the mutant gets another try, with twice the time.
 */
export async function confirmTimeouts(
  run: (isMutated: boolean, limitMs: number) => Promise<Outcome>,
  limitMs: number,
): Promise<Outcome> {
  const outcome = await run(true, limitMs);
  if (outcome !== 'timed out' || (await run(false, limitMs / 2)) === 'passed') return outcome;
  if (limitMs > 2 * HANG_MS) throw new Error('the test no longer passes without a mutant');
  return confirmTimeouts(run, 2 * limitMs);
}

export function tryMutant({ test, durationMs }: Baseline, edit: Edit): Promise<Outcome> {
  const { file, start, end, replacement } = edit;
  const mutant = JSON.stringify({ url: pathToFileURL(join(ROOT, file)).href, start, end, replacement });
  const run = async (isMutated: boolean, limitMs: number): Promise<Outcome> => {
    const variables = {
      ...(isMutated && { FSCHED_MUTANT: mutant }),
      NODE_COMPILE_CACHE: join(ROOT, 'node_modules/.cache/mutation'),
    };
    return (await runNode(test, variables, limitMs)).outcome;
  };
  // The baseline duration already includes the overhead of coverage.
  return confirmTimeouts(run, 2 * durationMs + 5000);
}
