import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import type { SandboxOptions } from '../../../../../node/worker/isolation/sandbox.ts';
// The selection of tests cannot see what the child process loads.
import '../../../../../node/worker/isolation/sandbox.ts';
import { NEEDS_ROOT } from './machine.ts';

test('a user id without an account or HOME gets a sandbox and a configuration', {
  skip: NEEDS_ROOT,
}, async () => {
  const sandbox: SandboxOptions = {
    network: false,
    filter: null,
    privileged: false,
    dropCapabilities: false,
    searchPath: '/usr/bin',
    hidden: [],
    root: '/tmp',
  };
  const source = `
    import { readHost } from '../../../../../node/daemon/config/config.ts';
    import { Sandbox } from '../../../../../node/worker/isolation/sandbox.ts';
    process.setuid(1_987_654);
    new Sandbox(${JSON.stringify(sandbox)});
    console.log(readHost().homeDirectory);`;
  const options = { cwd: import.meta.dirname, env: {} };
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ['--input-type=module', '-e', source],
    options,
  );
  assert.equal(stdout, '/\n');
});
