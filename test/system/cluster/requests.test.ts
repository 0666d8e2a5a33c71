import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { ECHO, NODE, SLEEPER, SQUARES, UNTIL_WOKEN, wakeUntil } from './programs.ts';

describe('requests to a real node', () => {
  let cluster: TestCluster;
  let node: DaemonProcess;
  before(async () => {
    cluster = await TestCluster.of(1);
    node = cluster.first;
  });
  after(() => cluster[Symbol.asyncDispose]());

  const submit = (body: unknown, query = ''): ReturnType<DaemonProcess['post']> =>
    node.post(`/submit${query}`, body);

  test('submit finds the newest function, passes parameters, and responds with 202 or the result', async () => {
    await node.upload('echo.mjs', 'throw new Error("the older one")');
    await node.upload('echo.mjs', ECHO, { command: NODE });
    const accepted = await submit({ function_name: 'echo', parameters: { word: 'ä' } });
    assert.equal(accepted.status, 202, JSON.stringify(accepted.json));
    assert.equal(accepted.headers.get('location'), `/runs/${accepted.json.run_id}`);
    const written = '{ "input_size": 77, "id":9007199254740993, "x":1.0 }';
    const waited = await submit(`{"function_name": "echo", "parameters": ${written}}`, '?wait=300');
    assert.equal(waited.status, 200, JSON.stringify(waited.json));
    const said = JSON.parse(waited.json.result.stdout);
    assert.deepEqual(said, { size: '77', stdin: written, variable: written });
    const bySize = await submit({ function_name: 'echo', parameters: { word: 'ä' } }, '?wait=300');
    assert.equal(JSON.parse(bySize.json.result.stdout).size, String(Buffer.byteLength('{"word":"ä"}')));
    const none = await submit({ function_name: 'nope', parameters: {} });
    assert.equal(none.status, 404);
  });

  test('binary output is returned intact', async () => {
    await node.upload('binary.mjs', 'process.stdout.write(Buffer.of(0, 255, 10))', { command: NODE });
    const { json } = await submit({ function_name: 'binary' }, '?wait=300');
    assert.deepEqual([json.result.stdout, json.result.stdout_base64], ['\0\ufffd\n', 'AP8K'], json.error);
  });

  test('the next run of a task can start in a pre-warmed process', async () => {
    await node.upload('ready.mjs', SQUARES, { command: NODE, warm: '1' });
    await eventually('a run that starts warm', async () => {
      const { json } = await submit({ function_name: 'ready', parameters: { input_size: 3 } }, '?wait=300');
      assert.equal(json.state, 'succeeded', JSON.stringify(json));
      return json.result.warm === true;
    });
    const metrics = await (await node.fetch('/metrics')).text();
    assert.match(metrics, /^fsched_programs_started_total\{start="warm"\} [1-9]/m);
  });

  test('Ctrl-C during submit --wait prints the id of the run, and the run continues', async () => {
    await node.upload('sleeper.mjs', SLEEPER, { command: NODE });
    const bundle = join(import.meta.dirname, '../../../dist/fsched.js');
    const args = ['submit', 'sleeper', JSON.stringify({ input_size: UNTIL_WOKEN }), '--wait', '5m'];
    const child = spawn(process.execPath, [bundle, ...args], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: node.environment,
    });
    const said = text(child.stderr);
    const ended = once(child, 'exit');
    const run = await eventually('a run', async () => (await node.get('/runs?state=running')).json.runs[0]);
    child.kill('SIGINT');
    assert.deepEqual((await ended)[0], 130);
    assert.match(await said, new RegExp(`run ${run.run_id} continues: .*fsched cancel ${run.run_id}`));
    const end = eventually(
      'its end',
      async () => (await node.get(`/runs/${run.run_id}`)).json.state === 'succeeded',
    );
    await wakeUntil(end, [run.run_id]);
    assert.equal(
      (await node.get('/runs')).json.runs.filter(
        ({ task_id }: { task_id: string }) => task_id === run.task_id,
      ).length,
      1,
    );
  });

  test('a run whose command does not exist fails with an error that names the command', async () => {
    const task = await node.upload('squares.mjs', SQUARES);
    await node.post('/controller/task/benchmark', { command: NODE, task_id: task, input_size: 1 });
    const reply = await node.post('/controller/task/run', {
      command: 'no-such-program',
      task_id: task,
      input_size: 1,
    });
    assert.equal(reply.status, 200);
    assert.equal(reply.json.result.state, 'failed');
    assert.equal(reply.json.result.exit_status, 127);
    assert.match(reply.json.result.error, /no-such-program/);
  });

  test('large output is returned in full up to the size limit, and is truncated there', async () => {
    await node.upload('loud.mjs', 'process.stdout.write("x".repeat(3_000_000))', { command: NODE });
    const { result } = (await submit({ function_name: 'loud' }, '?wait=300')).json;
    assert.equal(result.stdout.length, 1024 * 1024);
    assert.equal(result.stdout_truncated, true);
  });
});
