import assert from 'node:assert/strict';
import { chmod, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { protectToken } from '../../../../../node/daemon/preflight.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

test('a token file that everyone can read is made private, and one for a group causes a warning', async (t) => {
  const folder = directoryWith(t);
  const file = join(folder, 'token');
  await writeFile(file, 'secret');
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_fields: object, message: string) => void warnings.push(message) };
  for (const [mode, after, count] of [
    [0o600, 0o600, 0],
    [0o644, 0o600, 0],
    [0o444, 0o400, 0],
    [0o640, 0o640, 1],
  ] as const) {
    await chmod(file, mode);
    await protectToken(file, 'API token', logger);
    assert.equal((await stat(file)).mode & 0o777, after);
    assert.equal(warnings.length, count, mode.toString(8));
  }
  assert.equal(warnings[0], `other users can access the API token: chmod 600 ${file}`);
  await protectToken(join(folder, 'none'), 'API token', logger);
  assert.equal(warnings.length, 1);
});
