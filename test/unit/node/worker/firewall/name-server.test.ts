/** A tenant's name server between Node's resolver and upstream servers of the test, all on loopback. */
import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import dns, { type Packet } from 'dns-packet';
import { NAME_SERVERS } from '../../../../../node/base/net/addresses.ts';
import {
  framed,
  GIVE_UP_MS,
  messagesIn,
  type Upstream,
} from '../../../../../node/worker/firewall/dns-exchange.ts';
import { MAX_ANSWER_ADDRESSES } from '../../../../../node/worker/firewall/dns-message.ts';
import {
  openNameServer,
  PIPELINED_QUERIES,
  type Resolution,
} from '../../../../../node/worker/firewall/name-server.ts';
import {
  AT_A_TIME,
  NameShares,
  PER_PERIOD,
  PERIOD_MS,
} from '../../../../../node/worker/firewall/name-shares.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const HOST = '127.0.0.1';
const queryOf = (id: number, name = 'db.test') =>
  dns.encode({ type: 'query', id, questions: [{ type: 'A', name }] });

function replyTo(message: Buffer, changes: Packet = {}): Buffer {
  const { id, questions = [] } = dns.decode(message);
  const answers: Packet['answers'] = [
    { type: 'CNAME', name: questions[0]?.name ?? '', ttl: 900, data: 'other.test' },
    { type: 'A', name: 'other.test', ttl: 60, data: '10.0.0.5' },
  ];
  const additionals: Packet['answers'] = [{ type: 'A', name: 'ns.test', data: '10.9.9.9' }];
  return dns.encode({ type: 'response', id, questions, answers, additionals, ...changes });
}

const count = (length: number): number[] => Array.from({ length }, (_, at) => at);
const pipelineOf = (queries: Buffer[]): Buffer => Buffer.concat(queries.map(framed));
const packetsIn = (socket: Socket): Promise<Packet[]> =>
  Array.fromAsync(messagesIn(socket), (reply) => dns.decode(reply));

/** Opens the name server of the tenant a. `open` adds another tenant's to the same node. */
async function setUp(t: TestContext) {
  const clock = new FakeClock();
  const shares = new NameShares(clock);
  const upstreams: Upstream[] = [];
  const resolutions: Resolution[] = [];
  const state = { verdict: Promise.resolve(true), costMs: 0 };
  const onResolution = (resolution: Resolution) => {
    resolutions.push(resolution);
    clock.advance(state.costMs);
    return state.verdict;
  };
  /** Returns the queries that it has got. */
  const addUpstream = async (
    reply: (query: Buffer) => Buffer[] | Promise<Buffer[]> = (query) => [replyTo(query)],
  ) => {
    const queries: Buffer[] = [];
    const socket = createSocket('udp4', async (query, { port }) => {
      queries.push(query);
      for (const each of await reply(query)) socket.send(each, port, HOST);
    });
    await once(socket.bind(0, HOST), 'listening');
    t.after(() => socket.close());
    upstreams.push({ host: HOST, port: socket.address().port });
    return queries;
  };
  /** Like `addUpstream`. It does not answer the name slow.test. */
  const addTcpUpstream = async (reply: (query: Buffer) => Buffer = replyTo) => {
    const queries: Buffer[] = [];
    const server = createServer((socket) => {
      t.after(() => socket.destroy());
      socket.once('data', (frame: Buffer) => {
        queries.push(frame.subarray(2));
        if (!frame.includes('slow')) socket.end(framed(reply(frame.subarray(2))));
      });
    });
    await once(server.listen(0, HOST), 'listening');
    t.after(() => server.close());
    upstreams.push({ host: HOST, port: (server.address() as AddressInfo).port });
    return queries;
  };
  const open = async (tenant: string) => {
    const events = { upstreams: () => upstreams, onResolution };
    const { ports, close } = await openNameServer(events, shares.of(tenant), clock);
    t.after(close);
    const resolve = (name = 'db.test', server = 0) => {
      const resolver = new Resolver({ tries: 1, timeout: 60_000 });
      resolver.setServers([`${NAME_SERVERS[server]}:${ports[server]?.udp}`]);
      return resolver.resolve4(name).catch(({ code }) => code);
    };
    const client = createSocket('udp4');
    t.after(() => client.close());
    const replies: Packet[] = [];
    client.on('message', (reply) => replies.push(dns.decode(reply)));
    const send = (message: Buffer) => client.send(message, ports[0]?.udp, NAME_SERVERS[0]);
    const dial = () => {
      const socket = connect(ports[0]?.tcp ?? 0, NAME_SERVERS[0]).on('error', () => undefined);
      t.after(() => socket.destroy());
      return socket;
    };
    return { resolve, send, replies, dial };
  };
  return { clock, upstreams, resolutions, state, addUpstream, addTcpUpstream, open, ...(await open('a')) };
}

test("the addresses of a name's aliases are reported, and the answer waits for the verdict", async (t) => {
  const { addUpstream, resolve, resolutions, state, send, replies } = await setUp(t);
  await addUpstream();
  assert.deepEqual(await resolve('DB.test'), ['10.0.0.5']);
  assert.deepEqual(resolutions, [{ name: 'db.test', addresses: ['10.0.0.5'], ttlMs: 60_000 }]);
  const verdict = Promise.withResolvers<boolean>();
  state.verdict = verdict.promise;
  send(queryOf(7));
  await eventually('the report', () => resolutions.length === 2);
  verdict.resolve(false);
  assert.partialDeepStrictEqual(await eventually('the reply', () => replies[0]), {
    id: 7,
    rcode: 'SERVFAIL',
  });
});

test('each address forwards to its own server, and passes its failure on', async (t) => {
  const { addUpstream, resolve, clock } = await setUp(t);
  await addUpstream((query) => [replyTo(query, { flags: 5, answers: [] })]);
  await addUpstream((query) => [replyTo(query, { flags: 3, answers: [] })]);
  await addUpstream();
  assert.equal(await resolve('db.test', 0), 'EREFUSED');
  assert.equal(await resolve('db.test', 1), 'ENOTFOUND');
  assert.deepEqual(await resolve('db.test', 2), ['10.0.0.5']);
  assert.deepEqual(clock.pending(), []);
});

test('a query fails at once without a server, or with one that is not running', async (t) => {
  const { upstreams, resolve } = await setUp(t);
  assert.equal(await resolve(), 'ESERVFAIL');
  const socket = createSocket('udp4');
  await once(socket.bind(0, HOST), 'listening');
  upstreams.push({ host: HOST, port: socket.address().port });
  await once(socket.close(), 'close');
  assert.equal(await resolve(), 'ESERVFAIL');
});

test('a reply with another id is ignored', async (t) => {
  const { addUpstream, resolve, resolutions } = await setUp(t);
  const forged = (query: Buffer) => replyTo(query, { id: query.readUInt16BE() ^ 1, answers: [] });
  await addUpstream((query) => [Buffer.alloc(1), forged(query), replyTo(query)]);
  assert.deepEqual(await resolve(), ['10.0.0.5']);
  assert.equal(resolutions.length, 1);
});

const QUESTION = { type: 'A', name: '.' } as const;
const MANY_QUESTIONS = dns.encode({ type: 'query', id: 9, questions: Array(10_000).fill(QUESTION) });

test('what is not one question is not forwarded, and a request gets a bare error', async (t) => {
  const { addUpstream, resolve, send, replies } = await setUp(t);
  const queries = await addUpstream();
  for (const message of [Buffer.from('no DNS'), replyTo(queryOf(1)), MANY_QUESTIONS]) send(message);
  assert.partialDeepStrictEqual(await eventually('the reply', () => replies[0]), { id: 9, rcode: 'FORMERR' });
  await resolve();
  assert.equal(queries.length, 1);
  assert.equal(replies.length, 1);
});

test('queries in progress are bounded for each server and shared, and end when it stays silent', async (t) => {
  const { addUpstream, resolve, send, clock, replies, open } = await setUp(t);
  const queries = await addUpstream((query) => (query.includes('slow') ? [] : [replyTo(query)]));
  await addUpstream();
  for (let id = 1; id <= AT_A_TIME.queries; id++) {
    send(queryOf(id, 'slow.test'));
    if (id % 64 === 0) await eventually('the queries', () => queries.length === id);
  }
  assert.equal(await resolve(), 'ESERVFAIL');
  assert.deepEqual(await resolve('db.test', 1), ['10.0.0.5'], 'the next server');
  assert.deepEqual(await (await open('b')).resolve(), ['10.0.0.5'], 'another tenant');
  const sub = await open('a.one');
  assert.deepEqual(await sub.resolve(), ['10.0.0.5'], 'a sub-tenant');
  for (const id of count(AT_A_TIME.queries / 4)) sub.send(queryOf(id, 'slow.test'));
  await eventually("the end of the sub-tenant's reserve", () => sub.replies.length > 0);
  clock.advance(GIVE_UP_MS);
  await eventually('a failure', () => replies.length > 0);
  assert.deepEqual(await resolve(), ['10.0.0.5']);
});

test("a tenant's answer does not wait for the costly answers of another and its sub-tenants", async (t) => {
  const { addUpstream, open, resolve, resolutions, state } = await setUp(t);
  const gate = Promise.withResolvers<void>();
  const queries = await addUpstream((query) => gate.promise.then(() => [replyTo(query)]));
  for (const member of count(10)) {
    const { send } = await open(`b.${member}`);
    for (const id of count(5)) send(queryOf(id, 'costly.test'));
  }
  await eventually('the queries', () => queries.length === 50);
  const resolved = resolve();
  await eventually('the last query', () => queries.length === 51);
  state.costMs = 5;
  gate.resolve();
  await resolved;
  await eventually('all answers', () => resolutions.length === 51);
  const place = resolutions.findIndex(({ name }) => name === 'db.test');
  assert.ok(place <= 2, `${place} answers came first`);
});

test('pipelined queries are all answered, past a slow and an invalid one, and after a half-close', async (t) => {
  const { addTcpUpstream, dial, resolutions, clock } = await setUp(t);
  const queries = await addTcpUpstream();
  const socket = dial();
  const valid = count(20).map((at) => queryOf(10 + at));
  socket.end(pipelineOf([queryOf(8, 'slow.test'), MANY_QUESTIONS, ...valid]));
  const received = buffer(socket);
  await eventually('the answers', () => resolutions.length === valid.length);
  clock.advance(GIVE_UP_MS);
  async function* byteByByte() {
    for (const byte of await received) yield Buffer.from([byte]);
  }
  const replies = await Array.fromAsync(messagesIn(byteByByte()), (reply) => dns.decode(reply));
  assert.partialDeepStrictEqual(replies.at(0), { id: 9, rcode: 'FORMERR' });
  assert.partialDeepStrictEqual(replies.at(-1), { id: 8, rcode: 'SERVFAIL' });
  assert.equal(new Set(replies.map(({ id }) => id)).size, valid.length + 2);
  assert.equal(queries.length, valid.length + 1);
});

test("queries over TCP have a rate, which leaves another tenant's alone", async (t) => {
  const { addTcpUpstream, dial, open, resolutions, clock } = await setUp(t);
  const queries = await addTcpUpstream();
  const socket = dial();
  socket.end(pipelineOf(count(2 * PER_PERIOD.tcpQueries).map((id) => queryOf(id))));
  const replies = packetsIn(socket);
  await eventually('the first answers', () => resolutions.length >= PER_PERIOD.tcpQueries);
  const other = (await open('b')).dial();
  other.write(framed(queryOf(1)));
  await once(other, 'data');
  assert.equal(queries.length, PER_PERIOD.tcpQueries + 1);
  clock.advance(PERIOD_MS);
  assert.equal((await replies).length, 2 * PER_PERIOD.tcpQueries);
});

test('a connection has only a few queries in progress', async (t) => {
  const { addTcpUpstream, dial } = await setUp(t);
  const queries = await addTcpUpstream();
  dial().write(pipelineOf(count(20).map((id) => queryOf(id, 'slow.test'))));
  await eventually('the queries', () => queries.length >= PIPELINED_QUERIES);
  await once(dial().end(framed(queryOf(1))), 'data');
  assert.equal(queries.length, PIPELINED_QUERIES + 1);
});

test("stalled connections take only their tenant's share, and free it when they close", async (t) => {
  const { addTcpUpstream, dial, open } = await setUp(t);
  await addTcpUpstream();
  const isServed = (socket: Socket) =>
    new Promise((resolve) => {
      socket.on('data', () => resolve(true)).on('close', () => resolve(false));
      socket.write(framed(queryOf(1)));
    });
  const stalled = count(AT_A_TIME.connections).map(dial);
  await Promise.all(stalled.map((socket) => new Promise((sent) => socket.write(Buffer.alloc(1), sent))));
  assert.equal(await isServed(dial()), false);
  assert.equal(await isServed((await open('b')).dial()), true);
  for (const socket of stalled) socket.destroy();
  await eventually('a place', () => isServed(dial()));
});

test('a connection ends without a reply if its server cannot be reached', async (t) => {
  const { dial } = await setUp(t);
  const socket = dial();
  socket.write(framed(queryOf(1)));
  await assert.rejects(packetsIn(socket), { code: 'ECONNRESET' });
});

test('a huge answer is cut, so that the process gets exactly the addresses that were reported', async (t) => {
  const { addTcpUpstream, dial, resolutions } = await setUp(t);
  const answers = count(2000).map((at) => ({
    type: 'A' as const,
    name: 'a',
    data: `10.0.${at >> 8}.${at & 255}`,
  }));
  await addTcpUpstream((query) => replyTo(query, { answers }));
  const { value } = await messagesIn(dial().end(framed(queryOf(1)))).next();
  const received = dns.decode(value).answers?.map((each) => each.type === 'A' && each.data);
  assert.equal(received?.length, MAX_ANSWER_ADDRESSES);
  assert.deepEqual(received, resolutions[0]?.addresses);
});

test('the addresses of an answer are reported with the longest of their TTLs', async (t) => {
  const { addUpstream, resolve, resolutions } = await setUp(t);
  const answers: Packet['answers'] = [
    { type: 'A', name: 'db.test', ttl: 5, data: '10.0.0.5' },
    { type: 'A', name: 'db.test', ttl: 600, data: '10.0.0.6' },
  ];
  await addUpstream((query) => [replyTo(query, { answers })]);
  await resolve();
  assert.equal(resolutions[0]?.ttlMs, 600_000);
});

test("an answer in another class than the Internet's is not reported", async (t) => {
  const { addUpstream, send, replies, resolutions } = await setUp(t);
  await addUpstream();
  send(dns.encode({ type: 'query', questions: [{ type: 'A', class: 'CH', name: 'db.test' }] }));
  await eventually('the reply', () => replies[0]);
  assert.deepEqual(resolutions, []);
});

test('a query is forwarded as it is, and a label with a dot passes for no other name', async (t) => {
  const { addUpstream, send, replies, resolutions } = await setUp(t);
  const queries = await addUpstream();
  const query = queryOf(1, 'other_db.test');
  query.write('.', query.indexOf('_'));
  send(query);
  await eventually('the reply', () => replies[0]);
  assert.deepEqual(queries, [query]);
  assert.deepEqual(resolutions, []);
});
