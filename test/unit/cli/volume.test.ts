import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { registerVolume } from '../../../cli/commands/volume.ts';

function timeoutOf(...words: string[]): unknown {
  const program = new Command();
  registerVolume(program);
  const command = program.commands[0]?.commands.find((each) => each.name() === words[0]) ?? assert.fail();
  command.action(() => undefined);
  program.parse(['volume', ...words], { from: 'user' });
  return command.opts().timeout;
}

test('a transfer has a timeout only if the user gives one', () => {
  assert.deepEqual(
    [timeoutOf('list'), timeoutOf('export', 'a', 'b'), timeoutOf('import', 'a', 'b', '--timeout', '1h')],
    ['30s', undefined, '1h'],
  );
});
