import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { sharedDirectory } from '../../../support/builders/directories.ts';
import { FakeNode } from '../../../support/fake-node.ts';
import { bundle } from './command-fixture.ts';
import { run, task } from './fixtures.ts';

const BINARY = Buffer.from([0, 255, 10, 13]);

const folder = sharedDirectory({ secret: BINARY });
const file = join(folder, 'secret');

describe('--secret', () => {
  test('--secret sends the bytes of files with run, submit and task upload', async () => {
    const program = join(folder, 'sort.py');
    await writeFile(program, 'x');
    await using node = await FakeNode.start({
      'GET /functions/sort': [200, task],
      'POST /controller/task/run': [200, { message: 'not run' }],
      'POST /submit': [202, { run_id: 'r', status_url: '/runs/r', state: 'queued' }],
      'POST /controller/task/new': [200, { task_id: 'new' }],
    });
    const secrets = ['--secret', `A=${file}`, '--secret', `B.b=${file}`, '--api', node.url];
    for (const command of [
      ['run', 'sort', '1'],
      ['submit', 'sort'],
      ['task', 'upload', program],
    ])
      await bundle.run([...command, ...secrets]);
    const sent = { A: BINARY.toString('base64'), 'B.b': BINARY.toString('base64') };
    const [asked, submitted, uploaded] = node.seen.filter(({ request }) => request.startsWith('POST'));
    assert.deepEqual(JSON.parse(asked?.body ?? '').secrets, sent);
    assert.deepEqual(JSON.parse(submitted?.body ?? '').secrets, sent);
    const type = { 'content-type': String(uploaded?.headers['content-type']) };
    const form = await new Response(uploaded?.body, { headers: type }).formData();
    assert.deepEqual(JSON.parse(String(form.get('secrets'))), sent);
  });

  test('with --secret, an upload is not retried while there is no master', async () => {
    const program = join(folder, 'again.py');
    await writeFile(program, 'x');
    let asked = 0;
    await using node = await FakeNode.start({
      'POST /controller/task/new': () =>
        ++asked === 1 ? [503, { message: 'elected now', code: 'NO_MASTER' }] : [200, { task_id: 'new' }],
    });
    const upload = ['task', 'upload', program, '--api', node.url];
    assert.equal((await bundle.run(upload)).stdout, 'new\n');
    asked = 0;
    assert.match((await bundle.run([...upload, '--secret', `A=${file}`])).stderr, /elected now/);
    assert.equal(asked, 1);
  });

  test('--secret reads standard input and FIFOs', async () => {
    await using node = await FakeNode.start({
      'POST /submit': [202, { run_id: 'r', status_url: '/runs/r', state: 'queued' }],
    });
    const fifo = join(folder, 'fifo');
    execFileSync('mkfifo', [fifo]);
    using _writer = spawn('sh', ['-c', 'printf late > "$0"', fifo]);
    const args = ['submit', 'sort', '--secret', 'A=-', '--secret', `B=${fifo}`, '--api', node.url];
    const child = spawn(process.execPath, [bundle.program, ...args], { stdio: ['pipe', 'ignore', 'pipe'] });
    child.stdin.end('typed');
    assert.equal(await text(child.stderr), '');
    const { secrets } = JSON.parse(node.seen[0]?.body ?? '');
    assert.deepEqual([atob(secrets.A), atob(secrets.B)], ['typed', 'late']);
  });

  test('an error about --secret names the secret, and never prints its value', async () => {
    const large = join(folder, 'large');
    await writeFile(large, 'x'.repeat(64 * 1024 + 1));
    await using node = await FakeNode.start({ 'GET /functions/sort': [200, task] });
    for (const [args, expected] of [
      [['DB:hunter2'], /--secret: .*NAME=FILE/],
      [['=hunter2'], /--secret: a name is a letter/],
      [['hunter2 x=y'], /--secret: a name is a letter/],
      [['A=-', 'B=-'], /one secret .*standard input/],
      [['A='], /--secret: .*NAME=FILE/],
      [[`A=${file}`, `A=${file}`], /A is given more than once/],
      [[`A=${folder}/none`], /--secret A: .*no such file/],
      [[`A=${folder}`], /--secret A: .*directory/],
      [[`A=${large}`], /--secret A: .* 65536 bytes/],
    ] as const) {
      const flags = args.flatMap((arg) => ['--secret', arg]);
      const ended = await bundle.run(['submit', 'sort', ...flags, '--api', node.url]);
      assert.equal(ended.exitCode, 2, String(args));
      assert.match(ended.stderr, expected);
      assert.doesNotMatch(ended.stderr, /hunter2/);
    }
    assert.equal(node.seen.length, 0, 'nothing was sent');
  });
});

test('task show and runs list the names of secrets', async () => {
  const path = `/tasks/${task.task_id}`;
  await using node = await FakeNode.start({
    'GET /functions/sort': [200, task],
    [`GET ${path}`]: [200, { ...task, secrets: ['A', 'B'], profiles: [], drift: null }],
    'GET /runs/run123': [200, { ...run, secrets: ['C'] }],
  });
  assert.match((await bundle.run(['task', 'show', 'sort', '--api', node.url])).stdout, /^secrets +A, B$/m);
  assert.match((await bundle.run(['runs', 'run123', '--api', node.url])).stdout, /^run secrets +C$/m);
});
