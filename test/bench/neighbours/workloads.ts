/** The victims and neighbours of the benchmark. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiClient } from '../../../cli/api-client.ts';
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

function builds(client: ApiClient): Neighbour {
  const program = readProgram('build.py');
  let count = 0;
  const job = async (index: number): Promise<number[]> => {
    // The node would reuse the result of an identical command.
    const build = `python3 build.py ${count++}`;
    const deployed = await deploy(client, program, { name: `builds-${index}`, build, verify: false });
    const path = { run_id: deployed.command_runs?.[0]?.run_id ?? '' };
    const output = JSON.stringify(await client.get('/runs/{run_id}', { path }));
    const finished = /finished (\[.*?\])/.exec(output)?.[1];
    assert.ok(finished, `a build did not report its work: ${output}`);
    return JSON.parse(finished);
  };
  return { name: 'builds', clients: CPUS, leadMs: 400, job };
}

export const NEIGHBOURS = {
  calls: (client: ApiClient) => deployStreamers(client, 'calls'),
  runs: (client: ApiClient) => deployStreamers(client, 'runs'),
  builds,
};
