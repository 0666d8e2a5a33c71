/**
 * Measures the latency of `GET /healthz` on three daemons under the attacks of `test/system/hostile`:
 *
 *     npm run bench -- hostile [--seconds 5 --only 'large frames']
 *
 * Each attack repeats for `--seconds`. This process is the attacker, so it competes with the daemons for CPU. The
 * health requests come from another thread, so that the attacker's own work is not measured.
 */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import { AS_SHIPPED } from '../support/daemon-process.ts';
import { assertHealthy, prepare } from '../system/hostile/attack-target.ts';
import { ATTACKS, type Attack, type AttackTarget } from '../system/hostile/attacks.ts';
import { quantile } from './statistics.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '5' },
    only: { type: 'string', default: '' },
  },
});
const ASK_EVERY_MS = 20;
const QUIET: Attack = {
  name: 'nothing',
  run: () => new Promise((resolve) => setTimeout(resolve, 100)),
};

async function startProbe({ nodes }: AttackTarget): Promise<Worker> {
  const targets = await Promise.all(
    nodes.map(async ({ rest, apiTokenFile }) => ({
      url: `${rest}/healthz`,
      token: (await readFile(apiTokenFile, 'utf8')).trim(),
    })),
  );
  const workerData = { targets, everyMs: ASK_EVERY_MS };
  return new Worker(new URL('./health-probe.mjs', import.meta.url), { workerData });
}

/** Returns the latencies that the probe has measured since the previous call. */
async function readings(probe: Worker): Promise<number[]> {
  probe.postMessage('what did you see?');
  const [tookMs] = await once(probe, 'message');
  return tookMs;
}

async function measure({ name, run }: Attack, field: AttackTarget, probe: Worker): Promise<void> {
  await readings(probe);
  const end = performance.now() + Number(values.seconds) * 1000;
  while (performance.now() < end) await run(field);
  const tookMs = await readings(probe);
  const cells = [0.5, 0.99, 1].map((share) => quantile(tookMs, share).toFixed(1).padStart(9));
  console.log(`${name.padEnd(70)} ${cells.join(' ')} ms  n=${tookMs.length}`);
  await assertHealthy(field);
}

await using stack = new AsyncDisposableStack();
const field = await prepare(stack, AS_SHIPPED);
const probe = await startProbe(field);
stack.defer(async () => {
  await probe.terminate();
});
console.log(
  `${'GET /healthz during'.padEnd(70)} ${['median', 'p99', 'max'].map((name) => name.padStart(9)).join(' ')}`,
);
const chosen = ATTACKS.filter(({ name }) => name.includes(values.only));
for (const attack of [QUIET, ...chosen]) await measure(attack, field, probe);
