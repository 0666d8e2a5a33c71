/**
 * Measures the cost of printing one line per call. It compares the call rates of a printing and a silent function in
 * interleaved rounds.
 */
import { wrk } from '../invoke/wrk.ts';
import { quantile } from '../statistics.ts';
import { figure, NONE, type Scenario, scaled } from './scenario.ts';
import { deploy, startNode } from './testbed.ts';

const CONNECTIONS = 16;
const ROUNDS = 5;

export const logging =
  (file: 'print.py' | 'print.mjs'): Scenario =>
  async (settings) => {
    await using node = await startNode(settings, 2);
    await deploy(node, 'silent', file);
    await deploy(node, 'printing', file, { environment: { PRINT: '1' } });
    const seconds = scaled(3, settings);
    const rates = { silent: [] as number[], printing: [] as number[] };
    let failed = 0;
    // Round 0 warms up.
    for (let round = 0; round <= scaled(ROUNDS, settings); round++)
      for (const name of ['silent', 'printing'] as const) {
        const endpoint = { url: `${node.rest}/functions/${name}/invoke`, token: node.apiToken };
        const result = await wrk(endpoint, CONNECTIONS, seconds);
        failed += result.failed;
        if (round > 0) rates[name].push(result.perSecond);
      }
    const silent = quantile(rates.silent, 0.5);
    const printing = quantile(rates.printing, 0.5);
    const metrics = await (await node.fetch('/metrics')).text();
    const counts = [...metrics.matchAll(/^fsched_function_logs_dropped_total\S* (\d+)/gm)];
    const dropped = counts.length === 0 ? null : counts.reduce((sum, [, count]) => sum + Number(count), 0);
    return {
      setup: `${file} on one node with two CPUs, ${CONNECTIONS} connections, medians of interleaved rounds of ${seconds} s`,
      figures: [
        figure('calls without output', silent, '/s'),
        figure('calls that print a line', printing, '/s'),
        figure('rate kept', (100 * printing) / silent, '%', { relation: '>=', value: 85 }),
        figure('entries dropped', dropped, '', NONE),
        figure('failed calls', failed, '', NONE),
      ],
    };
  };
