/**
 * `npm run bench -- policy` compares policies that divide one cache among fixed sets of programs. With `--arrivals` or
 * `--calls` it simulates whole servers, and with `--nodes` clusters.
 */
import { parseArgs } from 'node:util';
import { turnOff } from './policy/ablations.ts';

const hasCalls = process.argv.includes('--calls');
const hasNodes = process.argv.includes('--nodes');

async function simulateServers(args: string[]): Promise<void> {
  const options = { without: { type: 'string', multiple: true } } as const;
  for (const name of parseArgs({ args, options, strict: false }).values.without ?? []) turnOff(String(name));
  if (hasNodes) await (await import('./policy/nodes/nodes.ts')).benchmarkNodes(args);
  else if (hasCalls) await (await import('./policy/calls.ts')).benchmarkCalls(args);
  else await (await import('./policy/arrivals.ts')).benchmarkArrivals(args);
}

if (hasCalls || hasNodes || process.argv.includes('--arrivals')) {
  await simulateServers(process.argv.slice(2)).catch((error: Error) => {
    console.error(error.message);
    process.exitCode = 1;
  });
} else await import('./research/sharing/main.ts');
