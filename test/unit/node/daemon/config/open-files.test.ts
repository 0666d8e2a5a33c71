import assert from 'node:assert/strict';
import { chmod, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { warnIfOpen } from '../../../../../node/daemon/preflight.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

test('a token file that other users can read causes a warning that says how to fix it', async (t) => {
  const folder = directoryWith(t);
  const file = join(folder, 'token');
  await writeFile(file, 'secret');
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_fields: object, message: string) => void warnings.push(message) };
  for (const [mode, count] of [
    [0o600, 0],
    [0o400, 0],
    [0o640, 1],
    [0o604, 2],
  ] as const) {
    await chmod(file, mode);
    await warnIfOpen(file, 'API token', logger);
    assert.equal(warnings.length, count, mode.toString(8));
  }
  assert.equal(warnings[0], `other users can access the API token: chmod 600 ${file}`);
  await warnIfOpen(join(folder, 'none'), 'API token', logger);
  assert.equal(warnings.length, 2);
});
