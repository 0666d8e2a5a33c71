/** Tests which token the CLI sends to which server, and tests the commands that manage tokens. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { Level } from 'level';
import displayWidth from 'string-width';
import { findToken } from '../../../../cli/api-token.ts';
import { sharedDirectory } from '../../../support/builders/directories.ts';
import { type FakeAnswer, FakeNode } from '../../../support/fake-node.ts';
import { ownPort } from '../../../support/own-port.ts';
import { bundle, fsched } from './command-fixture.ts';
import { apiToken, audit, cluster, health, joinToken, madeToken } from './fixtures.ts';

const folder = sharedDirectory();

type Answers = Readonly<Record<string, FakeAnswer>>;
const STATUS: Answers = { 'GET /cluster': [200, cluster], 'GET /healthz': [200, health] };

describe('the token that the CLI sends', () => {
  const file = async (name: string, content: string) => {
    await writeFile(join(folder, name), content);
    return join(folder, name);
  };
  const dataDir = async (token: string) => {
    await mkdir(join(folder, 'data'), { recursive: true });
    await writeFile(join(folder, 'data', 'api-token'), `${token}\n`, { mode: 0o600 });
    return join(folder, 'data');
  };
  async function shown(args: readonly string[], environment: Record<string, string>) {
    const { seen, stderr } = await fsched(['peers', ...args], STATUS, environment);
    assert.equal(seen.length, 1, stderr);
    return seen[0]?.headers.authorization;
  }

  test('token precedence is: the flag, FSCHED_API_TOKEN, FSCHED_API_TOKEN_FILE, the local node', async () => {
    const environment: Record<string, string> = { FSCHED_DATA_DIR: await dataDir('of-the-node') };
    assert.equal(await shown([], environment), 'Bearer of-the-node');
    environment.FSCHED_API_TOKEN_FILE = await file('named', 'of-a-file\n');
    assert.equal(await shown([], environment), 'Bearer of-a-file');
    environment.FSCHED_API_TOKEN = ' of-the-environment\n';
    assert.equal(await shown([], environment), 'Bearer of-the-environment');
    const flag = ['--api-token-file', await file('flag', 'of-the-flag')];
    assert.equal(await shown(flag, environment), 'Bearer of-the-flag');
  });

  test('the CLI sends the token of the default data directory only to the node that uses that directory', async () => {
    const environment = { XDG_STATE_HOME: join(folder, 'state') };
    const data = join(folder, 'state', 'fsched');
    await mkdir(data, { recursive: true });
    await writeFile(join(data, 'api-token'), 'default-token');
    assert.equal(await shown([], environment), undefined);

    // This process serves the fake API. By locking the log, it also appears to be the node that owns the data
    // directory.
    await using log = new Level(join(data, 'log'));
    await log.open();
    assert.equal(await shown([], environment), 'Bearer default-token');

    const serve =
      "net.createServer().listen(0, '127.0.0.1', function () { console.log('%s', this.address().port) })";
    using other = spawn(process.execPath, ['-e', serve]);
    const port = Number(await once(other.stdout, 'data'));
    assert.equal(await findToken(new URL(`http://127.0.0.1:${port}`), { file: null, environment }), null);
  });

  test('the CLI sends no token if no source provides one', async () => {
    assert.equal(await shown([], {}), undefined);
    assert.equal(
      await shown([], { FSCHED_DATA_DIR: join(folder, 'nowhere'), FSCHED_API_TOKEN: '' }),
      undefined,
    );
    await mkdir(join(folder, 'odd', 'api-token'), { recursive: true });
    assert.equal(await shown([], { FSCHED_DATA_DIR: join(folder, 'odd') }), undefined);
  });

  test('the CLI reports an invalid token source before it sends any request', async () => {
    for (const environment of [
      { FSCHED_API_TOKEN_FILE: join(folder, 'nowhere') },
      { FSCHED_API_TOKEN: 'two words' },
      { FSCHED_API_TOKEN_FILE: await file('empty', '') },
    ]) {
      const { seen, exitCode, stderr } = await fsched(['peers'], STATUS, environment);
      assert.deepEqual([seen.length, exitCode], [0, 2], stderr);
      assert.match(stderr, new RegExp(Object.keys(environment)[0] as string));
      assert.doesNotMatch(stderr, /two words/);
    }
  });

  test("the CLI never sends a node's own token to another machine", async () => {
    const data = await dataDir('of-the-node');
    // These host names are not loopback names, so the CLI must assume that they are remote.
    await using node = await FakeNode.start(STATUS);
    const port = new URL(node.url).port;
    for (const api of [`http://0.0.0.0:${port}`, `http://0:${port}`]) {
      await bundle.run(['peers', '--api', api], { FSCHED_DATA_DIR: data });
    }
    for (const { headers } of node.seen) assert.equal(headers.authorization, undefined);
  });

  test("the CLI does not send the token to another user who listens on the node's port", {
    skip: process.geteuid?.() !== 0,
  }, async () => {
    const data = await dataDir('of-the-node');
    const port = await ownPort();
    const script = `use IO::Socket::INET; $| = 1;
      my $s = IO::Socket::INET->new(Listen => 5, LocalAddr => "127.0.0.1", LocalPort => ${port}, ReuseAddr => 1) or die;
      print "ready\\n"; while (my $c = $s->accept) { while (<$c>) { print; last if /^\\r\\n/ }
      print $c "HTTP/1.1 401 Unauthorized\\r\\nConnection: close\\r\\n\\r\\n"; close $c }`;
    const squatter = spawn('setpriv', ['--reuid', '54321', '--clear-groups', 'perl', '-e', script], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    let heard = '';
    squatter.stdout.on('data', (piece) => {
      heard += piece;
    });
    await once(squatter.stdout, 'data');
    const { stderr } = await bundle.run(['peers', '--api', `http://127.0.0.1:${port}`], {
      FSCHED_DATA_DIR: data,
    });
    squatter.kill();
    assert.match(stderr, /not sending .* 127\.0\.0\.1:\d+: .*user 54321/);
    assert.match(heard, /GET \/cluster/);
    assert.doesNotMatch(heard, /of-the-node|authorization/i);
  });

  test('the CLI sends no token to a port without a listener, because any user could take that port', async () => {
    const api = new URL('http://127.0.0.1:1');
    const environment = { FSCHED_DATA_DIR: await dataDir('of-the-node') };
    assert.equal(await findToken(api, { file: null, environment }), null);
  });

  test('the CLI sends no token if the token file is unreadable', {
    skip: process.geteuid?.() === 0,
  }, async () => {
    const data = await dataDir('of-the-node');
    await chmod(join(data, 'api-token'), 0);
    assert.equal(await shown([], { FSCHED_DATA_DIR: data }), undefined);
  });
});

describe('fsched token', () => {
  const MADE: Answers = { 'POST /tokens': [201, madeToken] };

  test('fsched token prints only the token on standard output, and the details on standard error', async () => {
    const { stdout, stderr, seen } = await fsched(['token', 'create', '--name', 'ci'], MADE);
    assert.equal(stdout, `${madeToken.token}\n`);
    assert.match(stderr, /token 3f1c9a52d0e84b6f .*API .*scope submit, .*until 2025-05-01/);
    assert.ok(!stderr.includes(madeToken.token));
    assert.deepEqual(JSON.parse(seen[0]?.body ?? ''), { kind: 'api', name: 'ci' });
    const { stdout: json } = await fsched(['token', 'create', '--json'], MADE);
    assert.deepEqual(JSON.parse(json), madeToken);
  });

  test('fsched token sends the given options', async () => {
    const asked = async (...args: string[]) => {
      const { seen, stderr } = await fsched(['token', 'create', ...args], MADE);
      assert.equal(seen.length, 1, stderr);
      return JSON.parse(seen[0]?.body ?? '');
    };
    assert.deepEqual(await asked('--scope', 'admin', '--ttl', '90d'), {
      kind: 'api',
      scope: 'admin',
      ttl_seconds: 7_776_000,
    });
    assert.deepEqual(await asked('--join', '--role', 'worker', '--uses', '3', '--ttl', '24h'), {
      kind: 'join',
      role: 'worker',
      uses: 3,
      ttl_seconds: 86_400,
    });
    assert.deepEqual(await asked('--join', '--uses', 'unlimited', '--ttl', 'never'), {
      kind: 'join',
      uses: null,
      ttl_seconds: null,
    });
  });

  test('fsched token refuses invalid options before it changes anything', async () => {
    for (const args of [
      ['create', '--uses', '3'],
      ['create', '--role', 'voter'],
      ['create', '--join', '--scope', 'read'],
      ['create', '--scope', 'root'],
      ['create', '--ttl', '30'],
      ['create', '--ttl', 'soon'],
      ['create', '--join', '--uses', 'many'],
      ['revoke', madeToken.token],
      ['revoke', ''],
    ]) {
      const answers: Answers = { 'GET /tokens': [200, { tokens: [apiToken, joinToken] }] };
      const { exitCode, seen, stderr } = await fsched(['token', ...args], answers);
      assert.equal(exitCode, 2, `${args}: ${stderr}`);
      assert.ok(!seen.some(({ request }) => !request.startsWith('GET /tokens')));
      assert.ok(!stderr.includes(madeToken.token));
    }
  });

  test('fsched token lists tokens, and revokes and rotates them by id', async () => {
    const answers: Answers = {
      'GET /tokens': [200, { tokens: [apiToken, joinToken] }],
      [`DELETE /tokens/${apiToken.id}`]: [200, { ...apiToken, state: 'revoked' }],
      [`POST /tokens/${joinToken.id}/rotate`]: [201, { ...joinToken, token: 'fsj_new' }],
    };
    for (const args of [['token'], ['token', 'list']]) {
      const { stdout } = await fsched(args, answers);
      for (const line of stdout.split('\n')) assert.ok(displayWidth(line) <= 80, line);
      assert.match(stdout, /3f1c9a52d0e84b6f +api +submit +ci +active +2025-05-01/);
      assert.match(stdout, /3f00000000000000 +join +worker +rack 7 +3\/3 +used_up +never/);
    }
    assert.match((await fsched(['token', 'revoke', apiToken.id], answers)).stdout, /\(ci\) is revoked/);
    const rotated = await fsched(['token', 'rotate', joinToken.id], answers);
    assert.equal(rotated.stdout, 'fsj_new\n');
    assert.match(rotated.stderr, / 3 nodes .*worker.*revoked/);
    assert.equal((await fsched(['token', 'revoke', 'ffff'], answers)).exitCode, 6);
  });
});

test('fsched audit lists callers and actions since the given time', async () => {
  const answers: Answers = { 'GET /audit': [200, audit] };
  const { stdout, seen } = await fsched(['audit', '--since', '30d', '--limit', '5'], answers);
  assert.match(stdout, /TIME +CALLER +NODE +ACTION +TARGET/);
  assert.match(stdout, /2025-01-31 \d\d:\d\d +somebody/);
  for (const line of stdout.split('\n')) assert.ok(displayWidth(line) <= 80, line);
  const query = new URL(seen[0]?.request.split(' ')[1] ?? '', 'http://x').searchParams;
  assert.equal(query.get('limit'), '5');
  const ago = Date.now() - Date.parse(query.get('since') ?? '');
  assert.ok(ago >= 30 * 86_400_000 && ago < 30 * 86_400_000 + 600_000);
  const exact = await fsched(['audit', '--since', '2025-01-31T12:00:00Z', '--json'], answers);
  assert.match(exact.seen[0]?.request ?? '', /since=2025-01-31T12%3A00%3A00Z/);
  assert.deepEqual(JSON.parse(exact.stdout), audit);
});
