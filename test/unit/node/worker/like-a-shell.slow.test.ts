/** Uploaded tasks and deployed functions behave as they do in a shell. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { describe, test } from 'node:test';
import { COMMON_INTERPRETERS, commandFor } from '../../../../node/master/inputs/submission.ts';
import { resolveProgram } from '../../../../node/worker/command.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { functionBench, sandboxed } from './function-bench.ts';
import { NO_SANDBOX } from './isolation/machine.ts';

type Node = Awaited<ReturnType<typeof functionBench>>;
const searchPath = `${dirname(process.execPath)}:/usr/bin:/bin`;
const inSandbox = (base = '/var/tmp') => functionBench({ searchPath, base, isolation: sandboxed() });
const lacks = async (name: string) => !(await resolveProgram(name, searchPath, '/')).ok && `needs ${name}`;

async function assertPrints(node: Node, fileName: string, source: string, expected: string): Promise<void> {
  const command = commandFor(fileName, Buffer.from(source)) ?? '';
  for (const changes of [{ fileName }, await node.deploy({ [fileName]: source })]) {
    const { stdout, stderr, error } = await node.bench.run(source, { ...changes, command });
    assert.deepEqual([stdout, stderr], [expected, ''], `${source}\n${stdout}${stderr}${error}`);
  }
}

describe('a #! line', () => {
  test('a #! line overrides the file extension, even if the node lacks the path that the line names', async () => {
    await using node = await (NO_SANDBOX ? functionBench({ searchPath }) : inSandbox());
    for (const [name, source] of [
      ['a.sh', '#!/bin/bash\n[[ a == a ]] && echo 1'],
      ['a.sh', '#!/bin/sh -e\necho 1; false; echo 2'],
      ['a.sh', '#!/usr/bin/env -S A=1 sh\necho $A'],
      ['a.sh', '#!/opt/absent/bin/bash -e\n[[ a ]] && echo 1; false; echo 2'],
      ['a.py', '#!/home/jörg/.venv/bin/python -O\nassert False\nprint(1)'],
      ['a.py', '#!venv/bin/python3.1\nprint(1)'],
    ] as const)
      await assertPrints(node, name, source, '1\n');
  });

  test("a #! line's interpreter is used if it exists, and no other language's is substituted for it", async (t) => {
    await using node = await functionBench({ searchPath });
    const python = join(directoryWith(t, {}), 'python');
    symlinkSync('/usr/bin/python3', python);
    await assertPrints(node, 'a.py', `#!${python}\nimport sys; print(sys.executable)`, `${python}\n`);
    for (const [source, command] of [
      ['#!/absent/python2.1', '/absent/python2.1'],
      ['#!/absent/othersh', '/absent/othersh'],
      ['#!/bin/sh', '/absent/bash'],
    ] as const)
      assert.match((await node.sh(source, { command, fileName: 'a.sh' })).error ?? '', /does not exist/);
  });
});

const SCRIPTS: Readonly<Record<string, readonly [string, string]>> = {
  python3: ['a.py', 'import os, pwd, ssl; pwd.getpwuid(os.getuid()); print(1)'],
  node: ['a.js', 'require("os").userInfo(); console.log(1)'],
  sh: ['a.sh', 'echo 1 | awk 1'],
  bash: ['a.bash', 'cat <(cat <<< 1)'],
  ruby: ['a.rb', 'require "etc"; require "tmpdir"; Etc.getpwuid; Dir.mktmpdir { puts 1 }'],
  perl: ['a.pl', 'use POSIX; getpwuid($<) or die; print "1\\n"'],
  lua: ['a.lua', 'os.tmpname(); print(1)'],
  php: ['a.php', '<?php echo ctype_digit("7"), "\\n";'],
  Rscript: ['a.R', 'writeLines(format(sd(1:3) * solve(1)))'],
};

describe('a sandbox', { skip: NO_SANDBOX }, () => {
  test("a sandbox has account entries for the run's user, group and home directory", async () => {
    await using node = await inSandbox();
    const script = `set -e; id -gn > /dev/null; [ "$(whoami)" = "$USER" ]
      [ "$(getent passwd "$LOGNAME" | cut -d: -f6)" = "$HOME" ]; id -un 0`;
    await assertPrints(node, 'a.sh', script, 'root\n');
  });

  for (const base of ['/tmp', '/var/tmp', '/dev/shm'])
    test(`a sandbox has separate, fresh temporary directories when the node's data is in ${base}`, async () => {
      await using node = await inSandbox(base);
      const script = `for d in . /tmp /var/tmp /dev/shm; do echo $d >> $d/d; done
        cat d /tmp/d /var/tmp/d /dev/shm/d "$TMPDIR/d"`;
      await assertPrints(node, 'a.sh', script, '.\n/tmp\n/var/tmp\n/dev/shm\n/tmp\n');
    });

  test('a sandbox has a TMPDIR that is short enough for Unix sockets', async () => {
    await using node = await inSandbox();
    const source = 'from multiprocessing.connection import Listener; Listener().close()';
    const { state, stderr } = await node.sh(source, {
      command: 'python3',
      runId: `${'r'.repeat(80)}${process.pid}`,
    });
    assert.equal(state, 'succeeded', stderr);
  });

  test('a sandbox can run every interpreter that a file extension selects', async (t) => {
    await using node = await inSandbox();
    for (const name of COMMON_INTERPRETERS) {
      const script = SCRIPTS[name];
      assert.ok(script, name);
      await t.test(name, { skip: await lacks(name) }, () => assertPrints(node, ...script, '1\n'));
    }
  });

  test('a sandbox runs a jar', async (t) => {
    if (await lacks('javac')) return t.skip('needs javac');
    const cwd = directoryWith(t, {
      'A.java': `class A { public static void main(String[] a) throws Exception {
        java.io.File.createTempFile("abc", null);
        System.out.print(System.getProperty("user.home").equals(System.getenv("HOME"))); } }`,
    });
    execFileSync('sh', ['-c', 'javac A.java && jar cfe a.jar A A.class'], { cwd, env: { PATH: searchPath } });
    const jar = readFileSync(join(cwd, 'a.jar'));
    await using node = await inSandbox();
    const { sha256 } = await node.store(Readable.from([jar]));
    const uploaded = { fileName: 'a.jar', command: commandFor('a.jar', jar) ?? '' };
    for (const changes of [
      {},
      { sha256, entry: 'a.jar', deployment: { handler: null, dependencies: null } },
    ]) {
      const { stdout, stderr } = await node.bench.run(jar, { ...uploaded, ...changes });
      assert.equal(stdout, 'true', stderr);
    }
  });
});

test('cleanup removes nested directories and follows no link', async (t) => {
  const outside = directoryWith(t, { file: 'intact' });
  await using node = await functionBench();
  const { state } = await node.sh(
    `mkdir -p a/b && ln -s ${outside} a/b/c && rmdir $TMPDIR && ln -s ${outside} $TMPDIR`,
  );
  assert.deepEqual([state, readFileSync(join(outside, 'file'), 'utf8')], ['succeeded', 'intact']);
});
