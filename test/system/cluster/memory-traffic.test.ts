/** What guaranteed calls take from their neighbours, on a real daemon with emulated resctrl. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { missingTools } from '../../support/c-programs.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

/** Another `python3` on PATH may be a shim that starts hundreds of processes, each of which valgrind would follow. */
process.env.PATH = `/usr/bin:${process.env.PATH}`;
const URGENT = `import time
def handler(event):
    until = time.process_time() + event.get("compute", 0)
    while time.process_time() < until: pass
    time.sleep(event.get("sleep", 0))
`;
const HEAVY = `import signal
def handler(event):
    resumed = []
    signal.signal(signal.SIGCONT, lambda *_: resumed.append(1))
    while b"x" * 2**25 and event.get("until_resumed") and not resumed: pass
`;

const cluster = await TestCluster.of(1, ['--llc', 'emulated', '--memory-bandwidth', '1M']);
const user = new FunctionUser(cluster.first);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

/** Returns the `fsched-cache` header. */
async function call(name: string, event: object, query = ''): Promise<string> {
  const { status, json, headers } = await cluster.first.post(`/functions/${name}/invoke${query}`, event);
  assert.equal(status, 200, JSON.stringify(json));
  return headers.get('fsched-cache') ?? '';
}

user.write({ 'urgent.py': URGENT, 'heavy.py': HEAVY });
await user.ok('deploy', 'urgent.py', '--name', 'urgent', '--max-slowdown', '1.05');

test('a call that only sleeps returns its ways to a neighbour, and reports that', async () => {
  await user.ok('deploy', 'urgent.py', '--name', 'neighbour');
  assert.match(await call('urgent', { sleep: 0.2 }), /class=guaranteed/);
  await eventually('a call that returns its ways', async () => {
    const [own] = await Promise.all([call('urgent', { sleep: 0.2 }), call('neighbour', { sleep: 0.2 })]);
    return own.includes('class=shared');
  });
});

test('a heavy run is paused beside guaranteed calls, and finishes', { skip: missingTools() }, async () => {
  await user.ok('deploy', 'heavy.py', '--name', 'heavy');
  await user.ok('benchmark', 'heavy', '--event', '{}', '--profiler', 'cachegrind', '--executions', '2');
  let isOver = false;
  const run = call('heavy', { until_resumed: true }, '?durable=true').finally(() => {
    isOver = true;
  });
  while (!isOver) await call('urgent', { compute: 0.2 });
  await run;
});
