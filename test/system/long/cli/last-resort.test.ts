import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { EXIT } from '../../../../cli/exit-codes.ts';

const host = fileURLToPath(new URL('./last-resort-host.ts', import.meta.url));

for (const kind of ['rejection', 'exception']) {
  test(`an unhandled ${kind} ends the daemon with a dedicated exit code and one log line`, () => {
    const { status, stderr } = spawnSync(process.execPath, [host, kind], {
      encoding: 'utf8',
      timeout: 60_000,
    });
    assert.equal(status, EXIT.INTERNAL, stderr);
    const line = JSON.parse(stderr);
    assert.match(line.msg, /internal error/);
    assert.match(line.err.stack, /nobody thought of this[\s\S]*last-resort-host/);
  });
}
