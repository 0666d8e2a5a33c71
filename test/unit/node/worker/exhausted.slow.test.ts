/** When descriptors or processes run out, operations fail cleanly and the node keeps running. */

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { startProcess } from '../../../../node/base/os/start-process.ts';
import { HANG_MS } from '../../../support/eventually.ts';

const host = fileURLToPath(new URL('./exhausted-host.ts', import.meta.url));

describe('when descriptors have run out', () => {
  const cases: [string, string, RegExp][] = [
    ['measuring a directory returns null', 'usage', /^null$/],
    ['measuring a run returns null', 'census', /^null$/],
    ['locking a directory fails', 'lock', /flock.*EMFILE/],
  ];
  for (const [name, operation, expected] of cases) {
    test(`when descriptors have run out, ${name}, and the process keeps running`, () => {
      const words = ['-c', 'ulimit -n 100 && exec "$@"', 'sh', process.execPath, host, operation];
      const { status, stdout, stderr } = spawnSync('sh', words, { encoding: 'utf8', timeout: HANG_MS });
      assert.equal(status, 0, stderr);
      assert.match(String(JSON.parse(stdout).without), expected);
    });
  }
});

describe('startProcess', () => {
  test('startProcess returns a running child, or the error as a value', async () => {
    const started = await startProcess(() => spawn('sh', ['-c', 'exit 7'], { stdio: 'ignore' }));
    assert.ok(started.ok && started.value.pid > 0);
    const code = await new Promise((resolve) => started.value.once('exit', resolve));
    assert.equal(code, 7, 'the exit event is not missed');
    const absent = await startProcess(() => spawn('/no/such/program', { stdio: 'ignore' }));
    assert.match(absent.ok ? '' : absent.error.message, /ENOENT/);
  });

  test('startProcess returns the error as a value if spawn throws for lack of memory', async () => {
    const refused = await startProcess(() => {
      throw Object.assign(new Error('spawn ENOMEM'), { code: 'ENOMEM' });
    });
    assert.match(refused.ok ? '' : refused.error.message, /ENOMEM/);
  });
});
