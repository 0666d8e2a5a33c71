import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { bundle, folder, fsched, serving } from './command-fixture.ts';

describe('usage', () => {
  for (const command of ['', 'start', 'task upload']) {
    test(`fsched ${command} --help prints its usage`, async () => {
      const { exitCode, stdout } = await bundle.run([...command.split(' ').filter(Boolean), '--help']);
      assert.equal(exitCode, 0);
      assert.match(stdout, new RegExp(`^Usage: fsched ${command}`));
    });
  }

  for (const args of [
    ['statsu'],
    ['status', '--jsn'],
    ['run', 'task'],
    [],
    ['run', 'sort', '-1'],
    ['start', '--voters', '4'],
    ['submit', 'sort', '--wait', '30'],
  ]) {
    test(`fsched ${args.join(' ')} exits with 2`, async () => {
      const { exitCode, stdout, stderr } = await bundle.run(args);
      assert.equal(exitCode, 2);
      assert.equal(stdout, '');
      assert.notEqual(stderr, '');
      assert.doesNotMatch(stderr, /\n {4}at /);
    });
  }

  test('the CLI suggests the nearest command for a typo', async () => {
    assert.match((await bundle.run(['statsu'])).stderr, /Did you mean .*status\?/);
  });

  test('config check reports all problems at once, and exits with 2', async () => {
    const file = join(folder, 'config.json');
    await writeFile(file, '{"voters": 4, "quueLimit": 7}');
    const { exitCode, stdout } = await bundle.run(['config', 'check', '--config', file]);
    assert.equal(exitCode, 2);
    assert.match(stdout, /^.*did you mean "queueLimit"\?\n"voters" in .*1, 3, 5 or 7.*\n$/);
    await writeFile(file, '{"voters": 3}');
    assert.equal((await bundle.run(['config', 'check', '--config', file])).exitCode, 0);
  });

  test('--version prints the version', async () => {
    assert.match((await bundle.run(['--version'])).stdout, /^\d+\.\d+\.\d+\n$/);
  });
});

describe('exit codes', () => {
  test('the CLI exits with 3 and gives advice if no node responds', async () => {
    const { exitCode, stderr } = await bundle.run(['status'], { FSCHED_API: 'http://127.0.0.1:1' });
    assert.equal(exitCode, 3);
    assert.match(stderr, /^fsched: cannot reach .* http:\/\/127\.0\.0\.1:1 .*"fsched start".*\n$/);
  });

  test('the CLI exits with 3 if the server is not an fsched node', async () => {
    const { exitCode, stderr } = await fsched(['runs'], { 'GET /runs': [200, '<html>'] });
    assert.equal(exitCode, 3);
    assert.match(stderr, /not an fsched node/);
  });

  test('a 429 is retried after Retry-After for a rate limit, but not for a full queue', async () => {
    await using server = await serving((_request, response) => {
      const limited = JSON.stringify({ message: 'too many requests', code: 'RATE_LIMITED' });
      if (server.asked === 1) response.writeHead(429, { 'retry-after': '0' }).end(limited);
      else response.end(JSON.stringify({ runs: [] }));
    });
    assert.equal((await bundle.run(['runs', '--api', server.url])).exitCode, 0);
    assert.equal(server.asked, 2);
    const full = await fsched(['runs'], { 'GET /runs': [429, { message: 'full', code: 'QUEUE_FULL' }] });
    assert.equal(full.exitCode, 5);
    assert.equal(full.seen.length, 1);
  });

  const refusals: readonly (readonly [number, string, number])[] = [
    [400, 'BAD_REQUEST', 5],
    [401, 'UNAUTHORIZED', 5],
    [404, 'NOT_FOUND', 6],
    [409, 'CONFLICT', 5],
    [422, 'UNPROCESSABLE', 1],
    [429, 'QUEUE_FULL', 5],
    [500, 'INTERNAL', 8],
    [503, 'NO_MASTER', 4],
  ];
  for (const [status, code, expected] of refusals) {
    test(`the CLI exits with ${expected} for ${status} ${code}, and prints the node's message`, async () => {
      const { exitCode, stderr } = await fsched(['model'], {
        'GET /predictor/model': [status, { message: 'Do this.', code }],
      });
      assert.equal(exitCode, expected);
      assert.match(
        stderr,
        status === 401 ? /^fsched: Do this\..*--api-token-file.*\n$/ : /^fsched: Do this\.\n$/,
      );
    });
  }

  test('the CLI exits with 7 if the response times out', async () => {
    const { exitCode, stderr } = await fsched(['model', '--timeout', '100ms'], {
      'GET /predictor/model': 'silence',
    });
    assert.equal(exitCode, 7);
    assert.match(stderr, /within 100 ms/);
  });
});
