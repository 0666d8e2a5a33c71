/** Tests network rules against the kernel. external/network-cluster.test.ts repeats the matrix on three nodes. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { orNull } from '../../../node/base/lib/or-null.ts';
import { LOG } from '../../../node/worker/firewall/refusal-log.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NEEDS_LAB } from '../../support/lab-options.ts';
import { testOnLoopback } from '../../support/loopback-only.ts';
import { NetworkLab, OWN_PORTS, PUBLIC_HOST } from '../../support/network-lab.ts';
import { NetworkMatrix, RULES } from '../../support/network-matrix.ts';

/** Evaluates an expression. Its sockets stay open in `kept`. */
const SHELL = `import errno, os, signal, socket, subprocess
from socket import *
kept = {}
def dial(host, port): return kept.__setitem__(port, create_connection((host, port), 60)) or "reached"
def bound(address, family=AF_INET, kind=SOCK_STREAM, share=0):
    own = kept[address] = socket(family, kind)
    if share: own.setsockopt(SOL_SOCKET, SO_REUSEPORT, 1)
    own.bind(address)
    if kind == SOCK_STREAM: own.listen()
    return own
def under_signals():
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
    try:
        for _ in range(1000):
            with create_connection(("127.0.0.1", ${OWN_PORTS.acme})) as link, socket(AF_UNIX) as own:
                link.send(b"x")
                own.bind("")
                own.listen()
    finally: signal.setitimer(signal.ITIMER_REAL, 0)
    return "unharmed"
def handler(event, context):
    try: return eval(event)
    except OSError as error: return errno.errorcode.get(error.errno, str(error))
`;

const options = { ...NEEDS_LAB, file: import.meta.filename };

testOnLoopback("tenants' network rules", options, async (t) => {
  using lab = await NetworkLab.open();
  await using cluster = await TestCluster.create([
    '--llc',
    'emulated',
    '--allow-network',
    '--share-with',
    '*',
  ]);
  const node = await cluster.add([], undefined, lab.command);
  await cluster.master();
  using user = new FunctionUser(node);
  using matrix = await NetworkMatrix.open(user);
  user.write({ 'shell/app.py': SHELL });
  const setRules = (tenant: string, rules: string) => user.ok('tenants', 'set', tenant, '--network', rules);
  const deployShell = (tenant: string) =>
    user.ok('deploy', 'shell', '--tenant', tenant, '--network', '--max-instances', '1');
  const evaluate = async (code: string, tenant = 'acme') =>
    (await node.post('/functions/shell/invoke', JSON.stringify(code), { 'fsched-tenant': tenant })).json;
  const dial = (host: string, port: number, tenant?: string) => evaluate(`dial("${host}", ${port})`, tenant);
  const logOf = (tenant: string) => user.ok('logs', '--function', 'shell', '--tenant', tenant);
  const quick = { skips: ['benchmark', 'exec', 'release'] };

  await t.test('a tenant without rules reaches everything, and the node has no table', async () => {
    await user.ok('tenants', 'set', 'acme');
    await Promise.all([matrix.deploy('acme'), deployShell('acme')]);
    await matrix.check('acme', { ...quick, hasRules: false });
    assert.deepEqual(lab.tables(), []);
  });

  await t.test('rules apply to every kind of work, including the processes that already run', async () => {
    const pid = () => evaluate('kept.setdefault("id", os.urandom(8).hex())');
    const before = await pid();
    await setRules('acme', RULES.acme);
    await eventually('a new process', async () => /^\w{16}$/.test(await pid()) && (await pid()) !== before);
    await matrix.check('acme');
  });

  await t.test("a reload of the machine's firewall changes nothing", async () => {
    lab.reloadFirewall();
    await matrix.check('acme', quick);
  });

  await t.test('names resolve, and a rule follows its name to a new address', async () => {
    assert.equal(await dial('db.internal', 6379), 'reached');
    assert.equal(await dial('10.0.5.6', 6379), 'ECONNREFUSED');
    lab.names.set('db.internal', '10.0.5.6');
    assert.equal(await dial('db.internal', 6379), 'reached');
    lab.names.set('db.internal', '10.0.5.5');
  });

  await t.test('the log gives the command that allows a refused address, and stays short', async () => {
    await setRules('beta', RULES.beta);
    await deployShell('beta');
    assert.equal(await dial(PUBLIC_HOST, 80, 'beta'), 'ECONNREFUSED');
    await evaluate('[socket().connect_ex(("127.0.0.1", port)) for port in range(1000, 3000)]', 'beta');
    const lines = await eventually('the refusals', async () => {
      const found = (await logOf('beta')).match(/refused TCP.*/g) ?? [];
      return found.length >= LOG.lines && found;
    });
    assert.equal(lines.length, LOG.lines);
    const [, command = ''] = /to 203.0.113.10:80; .*: fsched (.*)/.exec(lines.join('\n')) ?? [];
    await user.ok(...command.split(' '));
    await eventually('the new rule', async () => (await dial(PUBLIC_HOST, 80, 'beta')) === 'reached');
    assert.equal(await dial('127.0.0.1', OWN_PORTS.beta, 'beta'), 'reached');
  });

  await t.test('a narrowed rule closes an idle connection at both ends, and no other', async () => {
    await using server = createServer().listen(7100, '127.0.0.1');
    await setRules('beta', '+127.0.0.1:7100');
    const accepted = once(server, 'connection');
    await eventually('the new rule', async () => (await dial('127.0.0.1', 7100, 'beta')) === 'reached');
    const [peer] = (await accepted) as [Socket];
    const closed = new Promise((resolve) =>
      peer
        .on('error', () => undefined)
        .resume()
        .on('close', resolve),
    );
    await setRules('beta', RULES.beta);
    assert.match(await evaluate('kept[7100].recv(1)', 'beta'), /^ECONN(ABORTED|RESET)$/);
    await closed;
    const echo = `kept[${OWN_PORTS.beta}].send(b"x") and kept[${OWN_PORTS.beta}].recv(1).decode()`;
    assert.equal(await evaluate(echo, 'beta'), 'x');
  });

  await t.test('a narrowed rule also closes a busy connection at the far end', async () => {
    await using server = createServer().listen(7101, '127.0.0.1');
    await setRules('beta', '+127.0.0.1:7101');
    const accepted = once(server, 'connection');
    await eventually('the new rule', async () => (await dial('127.0.0.1', 7101, 'beta')) === 'reached');
    const [peer] = (await accepted) as [Socket];
    using _open = { [Symbol.dispose]: () => peer.destroy() };
    peer.on('error', () => undefined).resume();
    const busy = evaluate('all(kept[7101].send(b"x") for _ in iter(int, 1))', 'beta');
    await once(peer, 'data');
    await setRules('beta', RULES.beta);
    assert.match(await busy, /^E(CONN|PIPE)/);
    await eventually('the end of the connection', () => peer.closed);
  });

  await t.test('signals break no call that the supervisor handles', async () => {
    assert.equal(await evaluate('under_signals()'), 'unharmed');
  });

  await t.test('a sub-tenant gets only what its parent has too', async () => {
    await setRules('beta.team', `public,127.0.0.1:${OWN_PORTS.beta},127.0.0.1:${OWN_PORTS.acme}`);
    await deployShell('beta.team');
    assert.equal(await dial('127.0.0.1', OWN_PORTS.beta, 'beta.team'), 'reached');
    assert.equal(await dial('127.0.0.1', OWN_PORTS.acme, 'beta.team'), 'ECONNREFUSED');
    assert.equal(await dial(PUBLIC_HOST, 80, 'beta.team'), 'ECONNREFUSED');
    assert.equal(await dial('fd00::5', 80, 'beta.team'), 'ECONNREFUSED');
  });

  await t.test('a function takes no port of the machine, and reaches its own', async () => {
    assert.equal(await evaluate('bound(("0.0.0.0", 7200), share=1) and dial("127.0.0.1", 7200)'), 'reached');
    const chosen = await evaluate('bound(("127.0.0.1", 0)).getsockname()[1]');
    assert.equal(await dial('127.0.0.1', chosen), 'reached');
    for (const port of [7200, chosen])
      await assert.rejects(once(connect(port, '127.0.0.1'), 'connect'), { code: 'ECONNREFUSED' });
    await using server = createServer().listen(7200);
    await once(server, 'listening');
    assert.notEqual(await evaluate('bound(("0.0.0.0", 7201), kind=SOCK_DGRAM).getsockname()[1]'), 7201);
    assert.equal(await evaluate('bound(("127.0.0.1", 7201), kind=SOCK_DGRAM)'), 'EACCES');
    await using datagrams = createSocket('udp4').bind(7201);
    await once(datagrams, 'listening');
  });

  await t.test('a function has its own abstract sockets, and Unix sockets work as usual', async () => {
    await using server = createServer().listen('\0of-machine');
    await once(server, 'listening');
    assert.equal(await evaluate('socket(AF_UNIX).connect("\\0of-machine")'), 'ECONNREFUSED');
    for (const name of ['\\0own', '/tmp/own.sock'])
      assert.equal(await evaluate(`bound("${name}", AF_UNIX) and socket(AF_UNIX).connect_ex("${name}")`), 0);
    const pair = '(lambda a, b: a.send(b"x") and b.recv(1).decode())(*socketpair(AF_UNIX, SOCK_DGRAM))';
    assert.equal(await evaluate(pair), 'x');
    assert.equal(await evaluate('socket(AF_INET, SOCK_STREAM, IPPROTO_SCTP)'), 'EPROTONOSUPPORT');
  });

  await t.test('a table whose nft process is killed is replaced without a gap', async () => {
    const [table = ''] = lab.tables();
    const busy = '[socket().connect_ex(("10.0.4.5", 80)) for _ in range(3000)].count(0)';
    const reached = evaluate(busy);
    process.kill(Number(table.split('_').at(-1)), 'SIGKILL');
    await eventually('a new table', () => lab.tables().length === 1 && lab.tables()[0] !== table);
    assert.equal(await reached, 0);
    assert.equal(await dial('10.0.4.5', 80), 'ECONNREFUSED');
    assert.equal(await dial('10.0.3.5', 80), 'reached');
  });

  await t.test('the table outlives the processes of a killed daemon, and then goes', async () => {
    const uid = await evaluate('os.getuid()');
    const isAlive = () =>
      orNull(() => execFileSync('pgrep', ['--uid', String(uid), '--runstates', 'DRST'])) !== null;
    assert.equal(isAlive(), true);
    await node.kill('SIGKILL');
    await eventually('the end of the processes', () => !isAlive());
    assert.equal(lab.tables().length, 1);
    await node.start();
    await cluster.master();
    await matrix.check('acme', { skips: [...quick.skips, 'worker'] });
    await eventually('the end of the old table', () => lab.tables().length === 1);
  });

  await t.test('a node that cannot enforce rules runs no such work, and says why', async () => {
    await node.kill('SIGTERM');
    await node.restart(['--run-as', 'nobody'], cluster.flags);
    await cluster.master();
    const cause = /network rules cannot be enforced: functions share one user/;
    assert.match(
      await user.fails(5, 'deploy', 'shell', '--tenant', 'acme', '--network', '--env', 'A=1'),
      cause,
    );
    const { status, json } = await node.post('/functions/shell/invoke', '"1"', { 'fsched-tenant': 'acme' });
    assert.equal(status, 503, JSON.stringify(json));
    assert.match(json.message, /cannot enforce the tenant's network rules: functions share one user/);
    const { stdout } = await user.run('doctor', '--data-dir', node.dataDir, '--run-as', 'nobody');
    assert.match(stdout, /network rules .*functions share one user/);
  });
});
