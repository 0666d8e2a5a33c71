import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const FLAGS = ['--llc', 'unenforced', '--llc-geometry', '16x2MiB'];
const WORK = `import time
DATA = b"a" * (96 << 20)
def work(streams):
    end = time.process_time() + 0.06
    while time.process_time() < end:
        DATA.find(b"x") if streams else sum(range(10_000))
`;
const HANDLER = `${WORK}
calls = 0
def handler(event):
    global calls
    work(event["streams"])
    calls += 1
    return calls
`;
const SERVER = `${WORK}
import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        work(True)
        self.send_response(200)
        self.send_header("content-length", "1")
        self.end_headers()
        self.wfile.write(b"1")
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`;

const explain = async (node: DaemonProcess, task: string, size = 0) =>
  (await node.get(`/predictor/explain?task_id=${task}&input_size=${size}`)).json;

test('live work is observed without a benchmark', async (t) => {
  await using cluster = await TestCluster.of(2, FLAGS);
  const node = await cluster.follower();
  using user = new FunctionUser(node);
  user.write({ 'mixed/app.py': HANDLER, 'web/web.py': SERVER });
  const { task_id } = await user.json('deploy', 'mixed', '--max-instances', '1');
  let calls = 0;
  const afterCall = async (streams: boolean) => {
    assert.equal((await node.post('/functions/mixed/invoke', { streams })).json, ++calls);
    return explain(node, task_id);
  };

  await t.test(
    'a handler that only computes needs few ways, whatever memory it holds, and no call is repeated',
    async () => {
      await eventually('a prediction', async () => (await afterCall(false)).cache_need.observed);
      const { mode, needed, interference, cache_need } = await explain(node, task_id);
      t.diagnostic(JSON.stringify(cache_need));
      assert.equal(mode, 'INOP');
      assert.ok(cache_need.observed.footprint_bytes < 8 * 2 ** 20 && needed >= 1 && needed <= 2);
      assert.deepEqual(interference.pressure, { value: 0, basis: 'observation' });
    },
  );

  await t.test('it counts as heavy once it streams', async () => {
    await eventually(
      'the new pressure',
      async () => (await afterCall(true)).interference.pressure?.value > 0.3,
    );
  });

  await t.test('a server with a thread for each request is observed', async () => {
    const web = await user.json('deploy', 'web', '--serve', 'python3 web.py');
    await eventually('its pressure', async () => {
      assert.equal((await node.post('/functions/web/invoke', {})).status, 200);
      return (await explain(node, web.task_id)).interference.pressure?.value > 0.3;
    });
  });

  await t.test(
    'runs of a plain program are observed, and the original API still wants a benchmark',
    async () => {
      const task = await node.upload('count.py', 'sum(range(3_000_000))');
      const request = { task_id: task, command: 'python3', input_size: 5 };
      const before = await node.post('/controller/task/run', request);
      await eventually('a prediction', async () => {
        await node.post('/controller/task/run', { ...request, unmeasured: true });
        return (await explain(node, task, 5)).needed !== null;
      });
      const after = await node.post('/controller/task/run', request);
      assert.equal(after.headers.get('fsched-mode'), 'INOP');
      assert.deepEqual([after.status, after.json], [before.status, before.json]);
    },
  );

  await t.test('a restarted master knows the same', async () => {
    await cluster.first.kill('SIGKILL');
    await cluster.first.start();
    await eventually(
      'the master',
      async () => (await explain(node, task_id)).interference?.pressure?.value > 0.3,
    );
  });
});
