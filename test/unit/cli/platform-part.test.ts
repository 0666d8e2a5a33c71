import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { registerDeploy } from '../../../cli/commands/deploy.ts';
import { scratch } from '../../support/builders/directories.ts';
import { runCommand } from './run-command.ts';

const PROJECTS = {
  'n/netlify/functions/a.js': '',
  'own/netlify.toml': '[functions]\ndirectory = "jobs"',
  'own/jobs/a.js': '',
  'own/tools/a.js': '',
  'v/vercel.json': '{}',
  'v/api/a.js': '',
  'p/functions/a.js': '',
  'w/wrangler.json': '{"main": "src/a.js"}',
  'w/src/a.js': '',
  'plain/api/a.js': '',
};
const HANDLER = { kind: 'handler', flags: '--handler a.js:handler', evidence: 'convention' };
const FETCH = { ...HANDLER, kind: 'fetch', flags: '--fetch a.js' };

/** Deploys a path, in which the master chooses this start. */
async function deploy(t: TestContext, line: string, start: object) {
  using root = scratch(PROJECTS);
  const candidates = [{ ...start, source: 'a.js', chosen: true }];
  return await runCommand(t, registerDeploy, `deploy ${root.path}/${line} --name app --json`, {
    'POST /files': [200, { sha256: 'a'.repeat(64) }],
    'POST /deployments/plan': [200, { name: 'app', replaces: null, dropped: [], warnings: [], candidates }],
    'POST /functions': [201, { name: 'app', version: 1, warnings: [] }],
  });
}

test("a function is not deployed without the platform's project around it", async (t) => {
  for (const [line, start] of [
    ['n/netlify/functions', HANDLER],
    ['n/netlify/functions/a.js', HANDLER],
    ['n/netlify/functions/a.js --dry-run', FETCH],
    ['own/jobs', HANDLER],
    ['v/api', FETCH],
    ['p/functions', { ...HANDLER, flags: '--handler a.js:onRequest' }],
    ['w/src/a.js', FETCH],
  ] as const) {
    const message = new RegExp(`is part of .*: deploy \\S+/${line.split('/')[0]}, .* add ${start.flags}$`);
    await assert.rejects(deploy(t, line, start), { exitCode: 2, message }, line);
  }
});

test('a given start, a server and a function beside the project are deployed', async (t) => {
  for (const [line, start] of [
    ['n/netlify/functions --handler a.handler', { ...HANDLER, evidence: 'given' }],
    ['v/api', { ...HANDLER, kind: 'server' }],
    ['own/tools', HANDLER],
    ['p/functions', HANDLER],
    ['plain/api', FETCH],
  ] as const)
    assert.ok((await deploy(t, line, start)).requests.includes('POST /functions'), line);
});
