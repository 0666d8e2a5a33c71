import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { gunicornTimeout } from '../../../../../node/worker/exec/gunicorn-timeout.ts';

/** A shell that waits for its input stands in for a process with these arguments. */
async function timeoutOf(command: string, preset?: string) {
  const [argv0, ...words] = command.split(' ');
  const env = { OTHER: '-t 1', ...(preset !== undefined && { GUNICORN_CMD_ARGS: preset }) };
  const child = spawn('/bin/sh', ['-s', ...words], { argv0, env });
  child.stdin.write('echo\n');
  await once(child.stdout, 'data');
  try {
    return await gunicornTimeout(child.pid);
  } finally {
    child.stdin.end();
    await once(child, 'exit');
  }
}

test("gunicorn's arguments take precedence over its variable", async () => {
  assert.equal(await timeoutOf('/venv/bin/python3.15 /venv/bin/gunicorn -t 10 app', '--timeout 0'), 10);
  assert.equal(await timeoutOf('python gunicorn app', '--timeout 0 -w 2'), 0);
  assert.equal(await timeoutOf('python gunicorn app', '--timeout 0 --timeout="5"'), 5);
});

test('gunicorn has its default timeout if the variable was replaced or removed', async () => {
  assert.equal(await timeoutOf('python gunicorn app', '-w 2'), 'default');
  assert.equal(await timeoutOf('python gunicorn app'), 'default');
});

test('wrappers, other programs and missing instances have no timeout', async () => {
  assert.equal(await timeoutOf('tini gunicorn -t 10 app'), null);
  assert.equal(await timeoutOf('python dotenv run gunicorn -t 10 app'), null);
  assert.equal(await timeoutOf('python start-gunicorn -t 10'), null);
  assert.equal(await gunicornTimeout(undefined), null);
});
