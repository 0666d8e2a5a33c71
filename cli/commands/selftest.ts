import { type FileHandle, open } from 'node:fs/promises';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { toJson } from '../../node/api/rest/json.ts';
import { VERSION } from '../../node/base/lib/version.ts';
import { systemClock } from '../../node/base/os/adapters.ts';
import { searchPathOf } from '../../node/base/os/search-path.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import type { TestbedOptions } from '../../node/daemon/selftest/testbed.ts';
import { type CacheReport, SelftestError } from '../../node/daemon/selftest/types.ts';
import { parseGeometry } from '../../node/llc/geometry.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { note, show } from '../output.ts';
import { describeCacheReport } from '../selftest-view.ts';
import { onInterrupt } from '../signals.ts';

const MAX_SECONDS = 3600;
const MORE = `
Measures the usable cache, then a victim program alone, beside streaming
neighbours, and in a partition, and compares the results with predictions.
It needs no running node. Run it on an idle machine, as root to use resctrl.

Example:
  sudo fsched selftest cache --report cache.json`;

interface Flags {
  readonly seconds: number;
  readonly llc: TestbedOptions['llc'];
  readonly llcGeometry?: string;
  readonly report?: string;
  readonly json?: boolean;
}

export function registerSelftest(program: Command, environment: Environment): void {
  program
    .command('selftest')
    .description('check fsched against the hardware of this machine')
    .command('cache')
    .description('measure what cache partitions achieve on this machine')
    .addHelpText('after', MORE)
    .option('--seconds <n>', 'approximate duration of the test', parseSeconds, 120)
    .addOption(
      new Option('--llc <mode>', 'how to partition the cache')
        .choices(['auto', 'resctrl', 'emulated', 'unenforced'])
        .default('auto'),
    )
    .option('--llc-geometry <geometry>', 'assume this cache, such as 16x2MiB')
    .option('--report <file>', 'also write the JSON report to this file')
    .option('--json', 'print JSON')
    .action((flags: Flags) => selftestCache(flags, environment));
}

function parseSeconds(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= MAX_SECONDS) return Number(text);
  throw new InvalidArgumentError(`It must be a whole number from 1 to ${MAX_SECONDS}.`);
}

async function selftestCache(flags: Flags, environment: Environment): Promise<void> {
  const geometry = flags.llcGeometry === undefined ? null : parseGeometry(flags.llcGeometry);
  if (geometry?.ok === false) throw new CliError(EXIT.USAGE, geometry.error.message);
  await using file = flags.report === undefined ? null : await openReport(flags.report);
  const options = {
    llc: flags.llc,
    geometry: geometry?.value ?? null,
    searchPath: searchPathOf(environment),
  };
  const report = await measure(flags.seconds, options);
  const json = toJson({ version: VERSION, ...report });
  show(flags, json, () => describeCacheReport(report));
  if ((await file?.stat())?.isFile()) await file?.truncate();
  await file?.writeFile(`${JSON.stringify(json, null, 2)}\n`);
}

/**
 * Opens the report file before the test, so that a bad path fails at once. Append mode keeps a failed test from
 * erasing an earlier report.
 */
const openReport = (path: string): Promise<FileHandle> =>
  open(path, 'a').catch((cause: unknown) => {
    throw CliError.because(EXIT.USAGE, `--report ${path} cannot be written`, cause);
  });

async function measure(seconds: number, options: Omit<TestbedOptions, 'signal'>): Promise<CacheReport> {
  const { openTestbed } = await import('../../node/daemon/selftest/testbed.ts');
  const { testCache } = await import('../../node/daemon/selftest/cache-experiment.ts');
  const { NeuralModel } = await import('../../predictor/model/neural-model.ts');
  const interrupt = new AbortController();
  await using stack = new AsyncDisposableStack();
  stack.defer(onInterrupt(() => interrupt.abort()));
  try {
    const testbed = await openTestbed({ ...options, signal: interrupt.signal }, stack);
    const predictor = stack.use(await NeuralModel.open());
    return await testCache(1000 * seconds, { testbed, predictor, clock: systemClock, onPhase: note });
  } catch (error) {
    if (interrupt.signal.aborted) throw new CliError(EXIT.INTERRUPTED, 'the self-test was interrupted');
    throw error instanceof SelftestError ? new CliError(EXIT.FAILED, error.message) : error;
  }
}
