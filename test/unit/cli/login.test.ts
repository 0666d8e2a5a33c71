import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { Command } from 'commander';
import { DEFAULT_API } from '../../../cli/api-client.ts';
import { type ApiFlags, makeClient } from '../../../cli/api-command.ts';
import { registerLogin, registerLogout } from '../../../cli/commands/login.ts';
import { EXIT } from '../../../cli/exit-codes.ts';
import { directoryWith } from '../../support/builders/directories.ts';
import { Authority, noCertificates } from '../../support/certificates.ts';
import { type FakeAnswer, FakeNode } from '../../support/fake-node.ts';
import { isolate } from './run-command.ts';

const ACCEPTS: Record<string, FakeAnswer> = {
  'GET /whoami': [200, { who: 'ci', scope: 'deploy', tenant: 'acme' }],
};

/** A user with an own configuration directory. */
function userWith(t: TestContext, files: Record<string, string> = {}) {
  const home = directoryWith(t, files);
  const own = { XDG_CONFIG_HOME: home, FSCHED_DATA_DIR: home };
  return {
    home,
    file: join(home, 'fsched/login.json'),
    /** Returns all that the command printed. */
    async run(line: string, input = '', variables = {}): Promise<string> {
      using isolated = isolate(t, { ...own, ...variables });
      const stdin = t.mock.getter(process, 'stdin', () => Readable.from([Buffer.from(input)]));
      const program = new Command().exitOverride();
      registerLogin(program);
      registerLogout(program);
      await program.parseAsync(line.split(' '), { from: 'user' }).finally(() => stdin.mock.restore());
      return isolated.printed.stdout + isolated.printed.stderr;
    },
    address(flags: ApiFlags = {}): string {
      using _ = isolate(t, own);
      return makeClient(flags).url;
    },
    /** Returns the Authorization header that `node` receives from a command with these flags and variables. */
    async sends(node: FakeNode, flags: ApiFlags = {}, variables = {}): Promise<string | undefined> {
      using _ = isolate(t, { ...own, ...variables });
      assert.equal(makeClient(flags).url, node.url);
      await makeClient(flags).get('/whoami');
      return node.seen.at(-1)?.headers.authorization;
    },
  };
}

test('a login is verified, stored for its owner alone, and used until the logout', async (t) => {
  await using node = await FakeNode.start(ACCEPTS);
  const user = userWith(t);
  assert.equal(user.address(), DEFAULT_API);
  assert.doesNotMatch(await user.run(`login ${node.url}/`, 'secret\r\n'), /secret/);
  assert.equal(node.seen[0]?.headers.authorization, 'Bearer secret');
  assert.equal(statSync(user.file).mode & 0o777, 0o600);
  assert.equal(statSync(dirname(user.file)).mode & 0o777, 0o700);
  assert.equal(await user.sends(node), 'Bearer secret');

  assert.deepEqual(JSON.parse(await user.run('logout --json')), { deleted: true });
  assert.deepEqual(JSON.parse(await user.run('logout --json')), { deleted: false });
  assert.equal(user.address(), DEFAULT_API);
});

test('flags and variables take precedence, and no other address gets the stored token', async (t) => {
  await using node = await FakeNode.start(ACCEPTS);
  await using other = await FakeNode.start(ACCEPTS);
  const clusters = JSON.stringify({ test: { api: other.url } });
  const user = userWith(t, { first: 'secret', second: 'of-file', 'fsched/clusters.json': clusters });
  const login = `login ${node.url} --api-token-file ${user.home}/first`;
  assert.match(await user.run(login, '', { FSCHED_API: other.url }), /warning: FSCHED_API /);
  assert.equal(await user.sends(other, { api: other.url }), undefined);
  assert.equal(await user.sends(other, { api: 'test' }), undefined);
  assert.equal(await user.sends(node, { apiTokenFile: join(user.home, 'second') }), 'Bearer of-file');
  assert.equal(await user.sends(node, {}, { FSCHED_API_TOKEN: 'given' }), 'Bearer given');
  assert.equal(user.address({ api: DEFAULT_API }), DEFAULT_API);
  assert.throws(() => user.address({ api: '' }), { exitCode: EXIT.USAGE });
});

test('a failed login leaves the earlier one', async (t) => {
  await using node = await FakeNode.start(ACCEPTS);
  await using refuses = await FakeNode.start({
    'GET /whoami': [401, { code: 'UNAUTHORIZED', message: 'no' }],
  });
  await using foreign = await FakeNode.start({ 'GET /whoami': [200, null] });
  const user = userWith(t);
  await user.run(`login ${node.url}`, 'secret');
  const before = readFileSync(user.file, 'utf8');
  await assert.rejects(user.run(`login ${refuses.url}`, 'wrong'), { exitCode: EXIT.REFUSED });
  await assert.rejects(user.run(`login ${foreign.url}`, 'wrong'), { exitCode: EXIT.UNREACHABLE });
  assert.equal(readFileSync(user.file, 'utf8'), before);
});

test('bad input is refused before any request, and is not repeated', async (t) => {
  await using node = await FakeNode.start(ACCEPTS);
  const user = userWith(t);
  const refusal = { exitCode: EXIT.USAGE, message: /^(?!.*secret)/ };
  for (const url of ['secret', node.url.replace('http://', ''), node.url.replace('//', '//me:secret@')])
    await assert.rejects(user.run(`login ${url}`, 'token'), refusal, url);
  for (const input of ['', 'secret\nsecret', 'secret'.repeat(200_000)])
    await assert.rejects(user.run(`login ${node.url}`, input), refusal);
  assert.deepEqual(node.seen, []);
  assert.equal(existsSync(user.file), false);
});

test('a damaged login stops only the commands that would use it', async (t) => {
  for (const text of ['secret', 'null', '{"api": "http://127.0.0.1"}']) {
    const user = userWith(t, { 'fsched/login.json': text });
    assert.throws(() => user.address(), { exitCode: EXIT.USAGE, message: /^(?!.*secret).*login\.json/ });
    assert.equal(user.address({ api: DEFAULT_API }), DEFAULT_API);
    await user.run('logout');
    assert.equal(user.address(), DEFAULT_API);
  }
});

test("a login's CA file is stored with its absolute path, and is used for no other address", {
  skip: noCertificates,
}, async (t) => {
  await using node = await FakeNode.start(ACCEPTS);
  using authority = new Authority();
  const user = userWith(t);
  await user.run(`login ${node.url} --ca-file ${relative('.', authority.caFile)}`, 'secret');
  assert.equal(JSON.parse(readFileSync(user.file, 'utf8')).caFile, authority.caFile);
  rmSync(authority.caFile);
  assert.throws(() => user.address(), { exitCode: EXIT.USAGE, message: /--ca-file/ });
  assert.equal(user.address({ api: DEFAULT_API }), DEFAULT_API);
});
