import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { sharedDirectory, writeFiles } from '../../../support/builders/directories.ts';
import { FakeNode } from '../../../support/fake-node.ts';
import { bundle } from './command-fixture.ts';
import { cluster, madeToken } from './fixtures.ts';

const TOKEN = "fsj_it's $(a) token";
const [member] = cluster.members;
assert.ok(member);

// A fake `fsched` that prints its arguments.
const folder = writeFiles(sharedDirectory(), { fsched: '#!/bin/sh\nprintf "%s\\n" "$@"\n' }, 0o755);

/** Runs join-command against members with these addresses. The second member is the master. */
async function runJoinCommand(addresses: readonly (readonly string[])[], ...flags: string[]) {
  const members = addresses.map((told, index) => ({
    ...member,
    id: `${member?.id}${index}`,
    role: index === 1 ? 'master' : 'voter',
    addresses: told,
  }));
  await using node = await FakeNode.start({
    'GET /cluster': [200, { ...cluster, members }],
    'POST /tokens': [200, { ...madeToken, token: TOKEN, uses: 1, expires_at: '2025-01-31T13:00:00.000Z' }],
  });
  const ended = await bundle.run(['join-command', '--api', node.url, ...flags]);
  assert.equal(ended.exitCode, 0, ended.stderr);
  return { ...ended, asked: JSON.parse(node.seen[1]?.body ?? '{}') };
}

/** Runs the line in a shell, and returns the arguments that `fsched` received. */
const typed = (line: string): string[] => {
  const env = { PATH: `${folder}:${process.env.PATH}` };
  return execFileSync('sh', ['-c', line], { cwd: folder, env, encoding: 'utf8' }).trim().split('\n');
};

describe('fsched join-command', () => {
  test('join-command prints a shell line that saves the token and lists the members, master first', async () => {
    const shared = '/ip4/172.17.0.1/tcp/8300';
    const { stdout, stderr, asked } = await runJoinCommand([
      [shared, '/ip4/10.0.0.1/tcp/8300', '/ip4/127.0.0.1/tcp/8300'],
      [shared, '/ip4/10.0.0.2/tcp/8301', '/ip4/127.0.0.1/tcp/8301'],
    ]);
    assert.deepEqual(typed(stdout), [
      ...['start', '--listen', '0.0.0.0:8300', '--join', '10.0.0.2:8301', '--join', '10.0.0.1:8300'],
      ...['--token-file', 'join-token'],
    ]);
    const file = join(folder, 'join-token');
    assert.deepEqual([readFileSync(file, 'utf8'), statSync(file).mode & 0o777], [`${TOKEN}\n`, 0o600]);
    assert.deepEqual(asked, { kind: 'join', name: 'join-command', uses: 1, ttl_seconds: 3600 });
    assert.match(stderr, / 1 node until 2025-01-31 .*fsched token revoke/);
  });

  test('join-command quotes the brackets of IPv6 addresses', async () => {
    const { stdout } = await runJoinCommand([['/ip6/2001:db8::1/tcp/8300']]);
    assert.deepEqual(typed(stdout).slice(0, 5), [
      ...['start', '--listen', '[::]:8300', '--join', '[2001:db8::1]:8300'],
    ]);
  });

  test('join-command warns if the members listen only on loopback', async () => {
    const { stdout, stderr } = await runJoinCommand([['/ip4/127.0.0.1/tcp/8300']]);
    assert.ok(stdout.includes(`--data-dir ./node-${madeToken.id.slice(0, 8)} `), stdout);
    assert.match(stdout, /--join 127\.0\.0\.1:8300/);
    assert.match(stderr, /loopback.*--listen 0\.0\.0\.0:8300/);
  });

  test('join-command prints the command and its parts with --json', async () => {
    const flags = ['--json', '--role', 'worker', '--uses', '3', '--ttl', '10m'];
    const { stdout, asked } = await runJoinCommand([['/dns/node-1.example/tcp/8300']], ...flags);
    const { command, join: through, token_id: id, expires_at: until } = JSON.parse(stdout);
    assert.deepEqual(
      [through, id, until],
      [['node-1.example:8300'], madeToken.id, '2025-01-31T13:00:00.000Z'],
    );
    assert.ok(command.includes('fsched start'));
    assert.deepEqual([asked.role, asked.uses, asked.ttl_seconds], ['worker', 3, 600]);
  });
});
