/** Authentication by token, as a member and as a trusted local user, and attempts to impersonate them. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { request } from 'node:http';
import { networkInterfaces } from 'node:os';
import { describe, test } from 'node:test';
import { LocalCallers, trustedUsers } from '../../../../../node/api/rest/local-callers.ts';
import type { Authority } from '../../../../../node/api/service/local-node.ts';
import { SocketOwners } from '../../../../../node/base/os/socket-owners.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Scope } from '../../../../../protocols/schema/token.ts';
import { localUser, nobodyTrusted, other, type Rest, sendRaw, startRest } from './harness.ts';
import { SCOPE_OF } from './routes.ts';

const startUntrusting = () => startRest({}, undefined, { trusts: nobodyTrusted });
const ROUTES = Object.entries(SCOPE_OF).flatMap(([route, needed]) => {
  const [first, path] = route.split(' ') as [string, string];
  return (first === 'GET' ? ['GET', 'HEAD'] : [first]).map((method) => ({
    route: `${method} ${path}`,
    method,
    path: path.replaceAll(/\{\w+\}/g, 'x'),
    needed,
    isOpen: needed === 'anyone' || needed === 'probe',
  }));
});
const SUBMIT = { function_name: 'f' };

/** Asserts that no change has reached the master. */
function assertUntouched({ stub }: Rest): void {
  assert.deepEqual([stub.submissions, stub.runRequests, stub.uploads, stub.auditEvents], [[], [], [], []]);
}

describe('tokens', () => {
  test('an anonymous caller gets only the brief health status and the API description', async () => {
    await using rest = await startUntrusting();
    for (const { route, method, path, isOpen } of ROUTES) {
      const reply = await rest.call(method, path, method === 'POST' ? SUBMIT : undefined);
      // /tls-check is open too, but needs a host name.
      assert.equal(reply.status, path === '/tls-check' ? 400 : isOpen ? 200 : 401, route);
      if (isOpen) continue;
      assert.equal(reply.headers['www-authenticate'], 'Bearer realm="fsched"');
      if (method === 'HEAD') continue;
      assert.match(String(reply.json.message), /Authorization: Bearer TOKEN.*fsched token create/);
    }
    assert.deepEqual((await rest.call('GET', '/healthz')).json, { status: 'ok' });
    // An anonymous caller cannot learn which routes exist either.
    assert.equal((await rest.call('GET', '/nope')).status, 401);
    assert.equal((await rest.call('PUT', '/tasks')).status, 401);
    assertUntouched(rest);
  });

  test('an invalid token gets 401, even from root and even on routes that need no token', async () => {
    await using rest = await startRest();
    rest.stub.authenticator.set('gone', fail('REVOKED'));
    rest.stub.authenticator.set('late', fail('EXPIRED'));
    rest.stub.addToken('secret', 'admin');
    const bad: readonly [string, RegExp][] = [
      ['Bearer gone', /was revoked/],
      ['Bearer late', /has expired/],
      ['Bearer secre', /not valid/],
      ['Bearer secrets', /not valid/],
      ['Basic secret', /malformed Authorization/],
      ['secret', /malformed Authorization/],
      ['Bearer', /malformed Authorization/],
    ];
    for (const [authorization, message] of bad) {
      for (const { route, method, path, needed } of ROUTES) {
        if (method === 'HEAD' || needed === 'probe') continue;
        const reply = await rest.call(method, path, method === 'POST' ? SUBMIT : undefined, {
          authorization,
        });
        assert.equal(reply.status, 401, `${route} ${authorization}`);
        assert.match(String(reply.json.message), message, route);
      }
    }
    assertUntouched(rest);
    const good = { authorization: 'bearer  secret' };
    assert.equal((await rest.call('GET', '/tasks', undefined, good)).status, 200);
  });

  test('a token in the URL is ignored', async () => {
    await using rest = await startUntrusting();
    rest.stub.addToken('secret', 'admin');
    for (const query of ['access_token=secret', 'token=secret', 'authorization=Bearer%20secret'])
      assert.equal((await rest.call('GET', `/tasks?${query}`)).status, 401, query);
  });

  test('with a token, any Host and Origin are accepted', async () => {
    await using rest = await startUntrusting();
    const headers = { host: 'node.example.org', origin: 'http://page.example.org' };
    const token = rest.stub.addToken('secret', 'read');
    assert.equal((await rest.call('GET', '/tasks', undefined, { ...headers, ...token })).status, 200);
  });
});

describe('local users', () => {
  test("root and the daemon's user each need no token, unless uploaded programs run as that user", () => {
    const users = (own: number, asDaemon: boolean) => [...trustedUsers(own, asDaemon)];
    assert.deepEqual(users(1000, false), [0, 1000]);
    assert.deepEqual(users(0, false), [0]);
    // If programs run as the daemon's user, a connection from that uid may come from a program, so the uid is not
    // trusted.
    assert.deepEqual(users(1000, true), [0]);
    assert.deepEqual(users(0, true), []);
    // The kernel reports this uid for every user who is not mapped into the daemon's user namespace.
    assert.deepEqual(users(65_534, false), [0]);
  });

  test('a trusted user needs no token over IPv4, IPv6, dual-stack and reused connections', async () => {
    await using rest = await startRest({ host: '::' });
    for (const host of ['127.0.0.1', '127.8.9.10', '::1', '::ffff:127.0.0.1']) {
      const status = await new Promise((resolve, reject) => {
        request({ host, port: rest.port, path: '/tasks' }, (answer) => resolve(answer.resume().statusCode))
          .on('error', reject)
          .end();
      });
      assert.equal(status, 200, host);
    }
    const twice = 'GET /tasks HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(2);
    const received = await sendRaw(rest.port, twice, /200 OK.*200 OK/s);
    assert.equal(received.match(/200 OK/g)?.length, 2);
  });

  test('the owner of a connection is looked up only once', async () => {
    let asked = 0;
    const owners = {
      ownerOf: async () => {
        asked += 1;
        return 0;
      },
    };
    await using rest = await startRest({}, undefined, {
      trusts: localUser(new LocalCallers({ trusted: () => new Set([0]) }, { owners })),
    });
    await sendRaw(rest.port, 'GET /tasks HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(5), /(200 OK.*){5}/s);
    assert.equal(asked, 1);
  });

  test('an untrusted local user is refused however it connects', {
    skip: process.geteuid?.() !== 0,
  }, async () => {
    await using rest = await startRest({ host: '::' });
    const asOther = (args: readonly string[], input = '') =>
      new Promise<string>((resolve) => {
        const words = [
          '--reuid',
          '54321',
          '--regid',
          '54321',
          '--clear-groups',
          'curl',
          '-s',
          '--max-time',
          '20',
        ];
        execFile('setpriv', [...words, ...args], (_error, stdout) => resolve(stdout)).stdin?.end(input);
      });
    const api = `http://127.0.0.1:${rest.port}`;
    const attempts = [
      [`${api}/submit`, '-d', JSON.stringify(SUBMIT)],
      [`http://[::1]:${rest.port}/submit`, '-d', JSON.stringify(SUBMIT)],
      [`http://[::ffff:127.0.0.1]:${rest.port}/submit`, '-d', JSON.stringify(SUBMIT)],
      ['-X', 'DELETE', `${api}/cluster/workers/node-b`],
      ['-F', 'file=@/etc/hostname', `${api}/controller/task/new`],
      ['-H', 'X-Forwarded-For: 127.0.0.1', '-H', 'Host: localhost', `${api}/tasks`],
      ['-H', 'Authorization: Bearer guess', `${api}/tasks`],
    ];
    for (const attempt of attempts)
      assert.match(await asOther(attempt), /"code":"UNAUTHORIZED"/, attempt.join(' '));
    assertUntouched(rest);
    rest.stub.addToken('given', 'submit');
    const answer = await asOther([
      '-H',
      'Authorization: Bearer given',
      `${api}/submit`,
      '-d',
      JSON.stringify(SUBMIT),
    ]);
    assert.match(answer, /"run_id"/);
  });

  test('a trusted user needs a token on a non-loopback address', async () => {
    const [address] = Object.values(networkInterfaces())
      .flatMap((each) => each ?? [])
      .filter(({ internal, family }) => !internal && family === 'IPv4');
    if (address === undefined) return;
    await using rest = await startRest({ host: '0.0.0.0' });
    const get = (headers = {}) =>
      new Promise((resolve, reject) => {
        const options = { host: address.address, port: rest.port, path: '/tasks', headers };
        request(options, (answer) => resolve(answer.resume().statusCode))
          .on('error', reject)
          .end();
      });
    assert.equal(await get(), 401);
    assert.equal(await get(rest.stub.addToken('secret', 'read')), 200);
  });

  test('a request through a local proxy is not trusted as a local user', async () => {
    await using rest = await startRest();
    const forwarded = ['for', 'proto', 'host', 'port', 'server'].map((what) => `x-forwarded-${what}`);
    for (const header of ['forwarded', 'via', 'x-real-ip', ...forwarded])
      assert.equal(
        (await rest.call('GET', '/tasks', undefined, { [header]: '10.9.8.7' })).status,
        401,
        header,
      );
  });

  test('a trusted local user, who needs no token, has only the permission scope of the node itself', async () => {
    await using rest = await startRest();
    rest.stub.scopes.set('node-a', 'submit');
    assert.equal((await rest.call('POST', '/submit', SUBMIT)).status, 202);
    const reply = await rest.call('DELETE', '/cluster/workers/x');
    assert.equal(reply.status, 403);
    assert.match(String(reply.headers['www-authenticate']), /insufficient_scope.*scope="admin"/);
  });

  test('no local user is trusted if the socket tables cannot be read', async () => {
    const owners = new SocketOwners({ ipv4: '/proc/none', ipv6: '/proc/none' });
    await using rest = await startRest({}, undefined, {
      trusts: localUser(
        new LocalCallers({ trusted: () => trustedUsers(process.geteuid?.() ?? -1, false) }, { owners }),
      ),
    });
    assert.equal((await rest.call('GET', '/tasks')).status, 401);
  });
});

describe('requests forwarded over the mesh', () => {
  /** Starts a master, and a member that forwards every request to it. */
  async function pair(from: string, atFollower: Scope = 'admin') {
    const master = await startUntrusting();
    const follower = await startRest();
    follower.stub.scopes.set('node-a', atFollower);
    const authority = other(master, 'node-m', from);
    let sent = '';
    const spy: Authority = {
      ...authority,
      open: async () => {
        const stream = await authority.open();
        const write = stream.write.bind(stream) as (...args: unknown[]) => boolean;
        stream.write = (chunk: Uint8Array | string, ...rest: unknown[]) => {
          sent += Buffer.from(chunk as string).toString();
          return write(chunk, ...rest);
        };
        return stream;
      },
    };
    follower.stub.authorityNow = spy;
    const close = async () => void (await Promise.all([follower.server.stop(), master.server.stop()]));
    return { master, follower, sent: () => sent, [Symbol.asyncDispose]: close };
  }

  test("a request forwarded without a token has the member's scope: a worker may submit runs but not remove members", async () => {
    await using nodes = await pair('node-b');
    const { follower, master } = nodes;
    assert.equal((await follower.call('POST', '/submit', SUBMIT)).status, 202);
    const reply = await follower.call('DELETE', '/cluster/workers/x');
    assert.deepEqual([reply.status, reply.headers['fsched-served-by']], [403, 'node-m']);
    assert.equal((await follower.call('POST', '/predictor/model/select', { version: 0 })).status, 403);
    assert.deepEqual(master.stub.auditEvents, []);
  });

  test('a request that is forwarded by a non-member gets 401', async () => {
    await using nodes = await pair('node-x');
    assert.equal((await nodes.follower.call('POST', '/submit', SUBMIT)).status, 401);
    assertUntouched(nodes.master);
  });

  test('a token is forwarded with its request and checked by the master', async () => {
    await using nodes = await pair('node-a');
    const { follower, master, sent } = nodes;
    const token = follower.stub.addToken('of-a-person', 'admin');
    // The follower has not applied the revocation yet.
    master.stub.authenticator.set('of-a-person', fail('REVOKED'));
    assert.equal((await follower.call('DELETE', '/cluster/workers/x', undefined, token)).status, 401);
    // The caller must not gain the member's identity by having its token stripped as a hop-by-hop header.
    for (const connection of ['authorization', 'close, Authorization'])
      assert.equal(
        (await follower.call('DELETE', '/cluster/workers/x', undefined, { ...token, connection })).status,
        401,
      );
    master.stub.addToken('of-a-person', 'submit');
    assert.equal((await follower.call('DELETE', '/cluster/workers/x', undefined, token)).status, 403);
    assert.equal((await follower.call('POST', '/submit', SUBMIT, token)).status, 202);
    assert.match(sent(), /authorization: Bearer of-a-person/i);
  });

  test("a node's own token is never forwarded, because the master authenticates the node", async () => {
    await using nodes = await pair('node-a');
    const { follower, sent } = nodes;
    const own = {
      scope: 'admin',
      tokenId: '0'.repeat(16),
      who: 'node a',
      trusted: true,
      tenant: null,
    } as const;
    follower.stub.authenticator.set('own', succeed(own));
    const headers = { authorization: 'Bearer own' };
    assert.equal((await follower.call('DELETE', '/cluster/workers/x', undefined, headers)).status, 200);
    assert.doesNotMatch(sent(), /authorization/i);
  });

  test('no header can make a local request look as if a member had forwarded it', async () => {
    await using rest = await startUntrusting();
    const headers = { 'fsched-served-by': 'node-a', 'fsched-not-master': '1', from: 'node-a' };
    assert.equal((await rest.call('POST', '/submit', SUBMIT, headers)).status, 401);
  });
});
