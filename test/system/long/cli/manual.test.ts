import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { manualPages } from '../../../../cli/manual.ts';
import { makeProgram } from '../../../../cli/program.ts';

const program = await makeProgram({});
const pages = manualPages(program, { version: '1.2.3', date: '2026-01-31' });

test('each command has a manual page that matches its help', () => {
  assert.equal(pages.size, program.commands.length + 1);
  const page = pages.get('fsched-task.1') ?? '';
  assert.match(page, /^\.TH FSCHED\\-TASK 1 2026-01-31 "fsched 1\.2\.3"/);
  assert.match(page, /\\fBfsched task upload\\fR \[\\fIoptions\\fR\] \\fIfile\\fR/);
  assert.match(page, /\n\.SH UPLOAD\n/);
  assert.match(page, /\\fB\\-\\-entry\\fR \\fIpath\\fR\n/);
  assert.match(pages.get('fsched.1') ?? '', /Exit codes:/);
});

const skip = spawnSync('mandoc', ['-Tlint', '/dev/null']).error !== undefined && 'mandoc is not installed';
test('mandoc reports no warning for any manual page', { skip }, () => {
  for (const [name, text] of pages) {
    const { stdout } = spawnSync('mandoc', ['-Tlint', '-Wwarning'], { input: text, encoding: 'utf8' });
    assert.equal(stdout, '', name);
  }
});
