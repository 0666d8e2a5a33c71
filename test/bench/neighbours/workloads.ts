/** The victims and neighbours of the benchmark. */

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiClient } from '../../../cli/api-client.ts';
import { waitFor } from '../../../cli/demo/demo-cluster.ts';
import type { Neighbour } from '../../../cli/demo/neighbours/experiment.ts';
import type { Program } from '../../../cli/demo/neighbours/programs.ts';
import {
  deploy,
  deployStreamers,
  deployVictim,
  type MeasuredNode,
} from '../../../cli/demo/neighbours/tenants.ts';
import type { DeployFields } from '../../../cli/deploy/deploy-code.ts';
import { CPUS } from './node.ts';

export const readProgram = (fileName: string): Program => ({
  fileName,
  source: readFileSync(join(import.meta.dirname, 'handlers', fileName), 'utf8'),
});

const victim = (file: string, fields?: DeployFields) => (node: MeasuredNode) =>
  deployVictim(node, readProgram(file), fields);

export const VICTIMS = {
  dictionary: victim('dictionary.py'),
  numpy: victim('scan.py'),
  sqlite: victim('database.py'),
  onnx: victim('inference.py'),
  compression: victim('deflate.py'),
  flask: victim('web.py', { serve: 'gunicorn web:app' }),
};

/** Runs one endless build per CPU. The gaps between short builds would make the load differ from block to block. */
function builds(client: ApiClient): Neighbour {
  const program = readProgram('build.py');
  const readWork = async (runId: string): Promise<number[]> => {
    const output = await client.text('/runs/{run_id}/output', {
      path: { run_id: runId },
      query: { stream: 'stderr' },
    });
    return (output.match(/\b\d{13}\b/g) ?? []).map(Number);
  };
  const findComputing = async (): Promise<string[] | null> => {
    const { runs } = await client.get('/runs', { query: { state: 'running' } });
    const ids = runs.map(({ run_id }) => run_id);
    const work = await Promise.all(ids.map(readWork));
    return work.filter(({ length }) => length > 0).length === CPUS ? ids : null;
  };
  const start = async () => {
    // Identical commands would share one build. Each deployment fails when its build is cancelled.
    const deployments = Promise.allSettled(
      Array.from({ length: CPUS }, (_, index) =>
        deploy(client, program, { name: `builds-${index}`, build: `python3 build.py ${randomUUID()}` }),
      ),
    );
    const ids = await waitFor(`${CPUS} builds that compute`, findComputing);
    return async () => {
      const stoppedMs = Date.now();
      const work = await waitFor('the output of the builds', async () => {
        const lists = await Promise.all(ids.map(readWork));
        return lists.every((list) => list.some((atMs) => atMs > stoppedMs)) ? lists.flat() : null;
      });
      await client.post('/runs/cancel', { body: { run_ids: ids } });
      await deployments;
      return work;
    };
  };
  return { name: 'builds', start };
}

/** Work counts as heavy until it has been observed, so these functions run for a while first. */
async function computing(client: ApiClient): Promise<Neighbour> {
  const neighbour = await deployStreamers(client, 'computing', readProgram('compute.py'));
  const stop = await neighbour.start();
  await sleep(10_000);
  await stop();
  return neighbour;
}

export const NEIGHBOURS = {
  calls: (client: ApiClient) => deployStreamers(client, 'calls'),
  runs: (client: ApiClient) => deployStreamers(client, 'runs'),
  builds,
  computing,
};
