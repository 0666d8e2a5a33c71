/**
 * Measures the time from saving a file under `fsched deploy --watch` until a call returns the new code's value. The
 * goal is under a second while the dependencies are unchanged.
 *
 *     npm run bench -- watch [--nodes 3] [--rounds 20]
 */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { median } from '../../protocols/schema/statistics.ts';
import { AS_SHIPPED, TestCluster } from '../support/daemon-process.ts';
import { startWatch } from '../support/deploy-watch.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '3' }, rounds: { type: 'string', default: '20' } },
});

const CASES = [
  { name: 'python', file: 'app.py', source: (n: number) => `def handler(event):\n    return ${n}\n` },
  { name: 'node', file: 'index.mjs', source: (n: number) => `export const handler = async () => ${n};\n` },
  {
    name: 'numpy',
    file: 'app.py',
    source: (n: number) => `import numpy\ndef handler(event):\n    return ${n}\n`,
    requirements: 'numpy\n',
  },
];

await using cluster = await TestCluster.of(Number(values.nodes), AS_SHIPPED);
using user = new FunctionUser(await cluster.master());

for (const { name, file, source, requirements } of CASES) {
  user.write({
    [`${name}/${file}`]: source(0),
    ...(requirements && { [`${name}/requirements.txt`]: requirements }),
  });
  await using watch = startWatch(user, name);
  await eventually('the first version', () => watch.output.stdout.includes(`${name}@1`));
  const times: number[] = [];
  for (let round = 1; round <= Number(values.rounds); round++) {
    await delay(500);
    const startMs = performance.now();
    watch.save(`${name}/${file}`, source(round));
    for (; ; await delay(10)) {
      const { status, json } = await user.node.post(`/functions/${name}/invoke`, {});
      assert.equal(status, 200, JSON.stringify(json));
      assert.ok(performance.now() - startMs < 60_000, watch.output.stderr);
      if (json === round) break;
    }
    times.push(performance.now() - startMs);
  }
  const [middle, longest] = [median(times), Math.max(...times)].map(Math.round);
  process.stdout.write(
    `${name}: save to new code, median ${middle} ms, maximum ${longest} ms (goal: 1000 ms)\n`,
  );
}
