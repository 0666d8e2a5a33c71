/**
 * `npm run bench -- policy` compares policies that divide one cache among fixed sets of programs. With `--arrivals` or
 * `--calls` it simulates whole servers.
 */
import { benchmarkArrivals } from './policy/arrivals.ts';
import { benchmarkCalls } from './policy/calls.ts';

const hasCalls = process.argv.includes('--calls');
if (hasCalls || process.argv.includes('--arrivals')) {
  await (hasCalls ? benchmarkCalls : benchmarkArrivals)(process.argv.slice(2)).catch((error: Error) => {
    console.error(error.message);
    process.exitCode = 1;
  });
} else await import('../../predictor/research/sharing/main.ts');
