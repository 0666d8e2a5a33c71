import assert from 'node:assert/strict';
import { test } from 'node:test';
import { erased, StartSummary, wantsSummary } from '../../../cli/start-summary.ts';

const READY = { peer: 'p', mesh: [], rest: 'http://127.0.0.1:8200' };
const record = (msg: string, level = 30, event?: string): string =>
  `${JSON.stringify({ level, msg, event })}\n`;

test('only a terminal with the default log settings gets a summary', () => {
  const defaults = { logFormat: 'auto', logLevel: 'info' } as const;
  assert.equal(wantsSummary(defaults, {}, true), true);
  assert.equal(wantsSummary(defaults, {}, false), false);
  assert.equal(wantsSummary(defaults, { logFormat: 'auto' }, true), false);
  assert.equal(wantsSummary(defaults, { logLevel: 'info' }, true), false);
  assert.equal(wantsSummary({ ...defaults, logFormat: 'pretty' }, {}, true), false);
  assert.equal(wantsSummary({ ...defaults, logLevel: 'debug' }, {}, true), false);
});

test('routine records are hidden only during the start, and other records never', () => {
  const summary = new StartSummary();
  assert.equal(summary.present(record('this node is master', 30, 'elected')), '');
  assert.match(summary.present(record('programs run without a sandbox', 40)), /without a sandbox/);
  assert.match(summary.present(record('stale resctrl groups removed')), /stale resctrl/);
  summary.finish(READY, {});
  assert.match(summary.present(record('this node is master', 30, 'elected')), /is master/);
});

test("the cleanup after another daemon's crash is shown only if it fails", () => {
  const summary = new StartSummary();
  assert.equal(summary.present(record('cleaning up user ids left by a crash', 30, 'user-cleanup')), '');
  const failure = record('user ids left by a crashed daemon could not be cleaned up', 40);
  assert.match(summary.present(failure), /could not be cleaned up/);
});

test('missing cgroups become a note that names the doctor', () => {
  const summary = new StartSummary();
  assert.equal(summary.present(record('runs are not limited by cgroups (a): b', 40, 'no-cgroups')), '');
  assert.match(summary.finish(READY, {}), /cgroups.*fsched doctor/);
  assert.doesNotMatch(new StartSummary().finish(READY, {}), /cgroups/);
});

test('the summary reports a master that is still missing', () => {
  const after = (...events: string[]): string => {
    const summary = new StartSummary();
    for (const event of events) summary.present(record('', 30, event));
    return summary.finish(READY, {});
  };
  assert.match(after('master-known', 'no-master'), /fsched status.*no master/);
  assert.doesNotMatch(after('no-master', 'master-known'), /no master/);
});

test('with a stored login, the next command names this node', () => {
  assert.match(
    new StartSummary().finish(READY, {}, true),
    /deploy DIRECTORY --api http:\/\/127\.0\.0\.1:8200\n/,
  );
});

test('the summary gives addresses and a command that work for this node', () => {
  const withUrls = { ...READY, function_urls: 'http://*.localhost:8400' };
  const inClone = new StartSummary().finish(withUrls, { npm_package_name: 'fsched' });
  assert.match(inClone, / http:\/\/NAME\.localhost:8400\n.* npx fsched deploy examples\/page\n/);
  const installed = new StartSummary().finish({ ...READY, rest: 'http://0.0.0.0:9' }, {});
  assert.match(installed, / http:\/\/127\.0\.0\.1:9\/ui\n.*--function-urls/);
  assert.match(new StartSummary().finish({ ...READY, rest: 'http://[::]:9' }, {}), / http:\/\/\[::1\]:9\/ui/);
  assert.match(installed, / {2}fsched deploy DIRECTORY --api http:\/\/127\.0\.0\.1:9\n/);
});

test('an erased line is a whole line without escape sequences', () => {
  assert.equal(erased('{"event":"ready"}').split('\n')[1], '{"event":"ready"}');
});
