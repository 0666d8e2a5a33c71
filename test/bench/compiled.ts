/**
 * Measures the CPU time that a new instance takes until its first response, once its code is compiled. The starts
 * alternate. It needs pip and the registries of Python and npm. Run `npm run bench -- compiled [ROUNDS]`.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { median } from '../../protocols/schema/statistics.ts';
import { AS_SHIPPED, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { FunctionUser } from '../support/function-user.ts';

const ROUNDS = Number(process.argv[2] ?? 11);
const PACKAGES = ['SQLAlchemy==2.0.36', 'Jinja2==3.1.4', 'requests==2.32.3'];
const PYTHON = `import os, time, jinja2, requests, sqlalchemy.orm
def handler(event, context):
    if event.get("exit"): os._exit(0)
    return {"ms": 1000 * time.process_time(), "isCompiled": "FSCHED_COMPILED_DIR" in os.environ}`;
const NODE = `exports.handler = async (event) => {
  if (event.exit) process.exit();
  const { user, system } = process.cpuUsage();
  return { ms: (user + system) / 1000, isCompiled: 'FSCHED_COMPILED_DIR' in process.env };
};`;
const COMPARISONS = [
  { subject: 'vendored', baseline: 'declared', goal: 1.2 },
  { subject: 'typescript', baseline: 'javascript', goal: 1.2 },
  { subject: 'sdk', baseline: 'sdk-uncached', goal: 0.8 },
];

await using cluster = await TestCluster.of(1, AS_SHIPPED);
using user = new FunctionUser(cluster.first);
user.write({
  'vendored/app.py': PYTHON,
  'declared/app.py': PYTHON,
  'declared/requirements.txt': PACKAGES.join('\n'),
  'typescript/index.ts': `const keep = (value: unknown) => value;\n@keep class Row {}\n${NODE}`,
  'javascript/index.js': `const keep = (value) => value;\nkeep(class Row {});\n${NODE}`,
  'sdk/index.js': `new (require('@aws-sdk/client-s3').S3Client)({ region: 'local' });\n${NODE}`,
  'sdk/package.json': '{"dependencies": {"@aws-sdk/client-s3": "3.1194.0"}}',
});
const pip = ['install', '--quiet', '--disable-pip-version-check', '--no-compile', '--target', 'vendored'];
execFileSync('pip', [...pip, ...PACKAGES], { cwd: user.directory });
for (const name of ['vendored', 'declared', 'typescript', 'javascript', 'sdk'])
  await user.ok('deploy', name, '--name', name);
await user.ok('deploy', 'sdk', '--name', 'sdk-uncached', '--env', 'NODE_DISABLE_COMPILE_CACHE=1');

async function start(name: string): Promise<{ ms: number; isCompiled: boolean }> {
  const { status, json } = await cluster.first.post(`/functions/${name}/invoke`, {});
  assert.equal(status, 200, JSON.stringify(json));
  await cluster.first.post(`/functions/${name}/invoke`, { exit: true });
  return json;
}

for (const name of [...COMPARISONS.map(({ subject }) => subject), 'sdk-uncached'])
  await eventually(`${name} is compiled`, async () => (await start(name)).isCompiled);
const rows = [];
for (const comparison of COMPARISONS) {
  const samples = { subject: [] as number[], baseline: [] as number[] };
  for (let round = 0; round < ROUNDS; round++)
    for (const side of ['subject', 'baseline'] as const)
      samples[side].push((await start(comparison[side])).ms);
  const ms = Math.round(median(samples.subject));
  const baselineMs = Math.round(median(samples.baseline));
  rows.push({ ...comparison, ms, baselineMs, ratio: Number((ms / baselineMs).toFixed(2)) });
}
console.table(rows);
