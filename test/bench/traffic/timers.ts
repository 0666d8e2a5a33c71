/** Measures timers that fire at once, beside a plain pool of processes. Their bursts alternate. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { call, type Entry, latencyAt, type Outcome, tally } from './calls.ts';
import { startPlain } from './light.ts';
import { figure, type Scenario, scaled } from './scenario.ts';
import { deploy } from './testbed.ts';

const EVENT = { wait_ms: 1 };
/** The calls of the first bursts start processes, and find no compiled code. */
const WARM_UP_BURSTS = 5;

export const timers =
  (size: number): Scenario =>
  async (settings) => {
    const names = Array.from({ length: scaled(60, settings) }, (_, index) => `timer-${index}`);
    const bursts = scaled(10, settings);
    const pauseMs = scaled(3000, settings);
    await using stack = new AsyncDisposableStack();
    const { port } = await startPlain(stack, 'plain-pool.mjs');
    const { nodes, first } = stack.use(await TestCluster.of(size, AS_SHIPPED, settings.bundle));
    stack.defer(async () => void (await Promise.all(nodes.map((node) => node.kill('SIGTERM')))));
    const pool = [{ rest: `http://127.0.0.1:${port}`, apiToken: first.apiToken }];
    for (const name of names) await deploy(first, name, 'work.mjs');

    const fire = async (entries: readonly Entry[]): Promise<Outcome[]> => {
      await sleep(pauseMs);
      return Promise.all(
        names.map((name, at) => call(entries[at % entries.length] ?? assert.fail(), name, EVENT)),
      );
    };
    const ours: Outcome[] = [];
    const theirs: Outcome[] = [];
    for (let burst = -WARM_UP_BURSTS; burst < bursts; burst++) {
      const own = await fire(nodes);
      const plain = await fire(pool);
      if (burst < 0) continue;
      ours.push(...own);
      theirs.push(...plain);
    }
    return {
      setup: `${bursts} bursts of one call to each of ${names.length} idle functions, ${(2 * pauseMs) / 1000} s apart, through ${size === 1 ? 'one node' : `${size} nodes`}`,
      figures: [
        ...tally([...ours, ...theirs]),
        figure('median', latencyAt(ours, 0.5), 'ms'),
        figure('median of a plain pool', latencyAt(theirs, 0.5), 'ms'),
        figure('over the pool', latencyAt(ours, 0.5) / latencyAt(theirs, 0.5), 'x', {
          relation: '<=',
          value: 2,
        }),
      ],
    };
  };
