/** Checks that the summary of `fsched start` matches the messages that a real node logs. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { scratch } from '../../../support/builders/directories.ts';
import { BUNDLE, RUN_AS } from '../../../support/daemon-process.ts';

const skip = spawnSync('script', ['-qec', 'true', '/dev/null']).status !== 0 && 'needs script';

test('a start at a terminal prints a summary, and a program finds the ready line', { skip }, async () => {
  using data = scratch();
  const flags = `--data-dir '${data.path}' --rest 127.0.0.1:0 --listen 127.0.0.1:0 ${RUN_AS.join(' ')}`;
  const command = `exec '${process.execPath}' '${BUNDLE}' start ${flags}`;
  const env = { ...process.env, XDG_CONFIG_HOME: data.path, TERM: 'xterm', NO_COLOR: '1' };
  const terminal = spawn('script', ['-qec', command, '/dev/null'], { env });
  const exited = once(terminal, 'exit');
  const lines: string[] = [];
  for await (const line of createInterface({ input: terminal.stdout })) {
    lines.push(line);
    if (line.includes('Next')) break;
  }
  terminal.stdin.write('\u0003');
  terminal.stdout.resume();
  await exited;

  const output = lines.join('\n');
  const ready = JSON.parse(lines.find((line) => line.includes('"ready"')) ?? assert.fail(output));
  assert.deepEqual(Object.keys(ready), ['event', 'peer', 'mesh', 'rest']);
  assert.ok(output.includes(`${ready.rest}/ui`), output);
  assert.doesNotMatch(output, / info | warn .*cgroups/);
});
