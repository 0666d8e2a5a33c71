import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import displayWidth from 'string-width';
import { type FakeAnswer, FakeNode } from '../../../support/fake-node.ts';
import { webhook } from './fixtures.ts';
import { Bundle } from './run-cli.ts';

let bundle: Bundle;
let folder: string;
before(async () => {
  bundle = new Bundle();
  folder = await mkdtemp(join(tmpdir(), 'fsched-cli-webhook-'));
});
after(async () => {
  bundle[Symbol.dispose]();
  await rm(folder, { recursive: true });
});

async function fsched(args: readonly string[], answers: Readonly<Record<string, FakeAnswer>>) {
  await using node = await FakeNode.start(answers);
  const ended = await bundle.run(['webhook', ...args, '--api', node.url], { TZ: 'UTC' });
  return { ...ended, seen: node.seen };
}

test('webhook add sends the secret from a file, and does not print it', async () => {
  const file = join(folder, 'secret');
  await writeFile(file, 'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\n');
  const add = ['add', 'ci', webhook.url, '--function', 'sort', '--secret-file'];
  const { stdout, stderr, seen } = await fsched([...add, file], { 'POST /webhooks': [201, webhook] });
  assert.equal(stdout, 'webhook ci created\n', stderr);
  assert.deepEqual(JSON.parse(seen[0]?.body ?? ''), {
    name: 'ci',
    url: webhook.url,
    function_name: 'sort',
    secret: 'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw',
  });
  const missing = await fsched([...add, join(folder, 'none')], {});
  assert.deepEqual([missing.exitCode, missing.seen.length], [2, 0]);
  assert.match(missing.stderr, /--secret-file cannot be read/);
});

test('the webhook list fits 80 columns, and reports failed deliveries below it', async () => {
  const answers: Readonly<Record<string, FakeAnswer>> = { 'GET /webhooks': [200, { webhooks: [webhook] }] };
  for (const args of [[], ['list']]) {
    const { stdout } = await fsched(args, answers);
    assert.match(stdout, /ci +https:.* +all +3 +2025-01-31 12:00/);
    assert.match(stdout, /ci: .*failed: it answered 502/);
    assert.match(stdout, /ci: gave up .*run122: it answered 500/);
    for (const line of stdout.split('\n')) assert.ok(displayWidth(line) <= 80, line);
  }
  assert.match((await fsched([], { 'GET /webhooks': [200, { webhooks: [] }] })).stdout, /^no webhooks: /);
});

test('a webhook is deleted by name', async () => {
  const answers: Readonly<Record<string, FakeAnswer>> = { 'DELETE /webhooks/ci': [200, webhook] };
  assert.equal((await fsched(['delete', 'ci'], answers)).stdout, 'webhook ci deleted\n');
  assert.equal((await fsched(['delete', 'none'], answers)).exitCode, 6);
});

test('webhook commands refuse --tenant if an older master would ignore it', async () => {
  const file = join(folder, 'tenant-secret');
  await writeFile(file, 'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw');
  for (const args of [
    ['add', 'ci', webhook.url, '--secret-file', file],
    ['delete', 'ci'],
  ]) {
    const { exitCode, stderr, seen } = await fsched([...args, '--tenant', 'red'], {});
    assert.equal(exitCode, 5);
    assert.match(stderr, /cannot .*webhook .*tenant red/);
    assert.deepEqual(
      seen.filter(({ request }) => !request.startsWith('GET')),
      [],
    );
  }
});
