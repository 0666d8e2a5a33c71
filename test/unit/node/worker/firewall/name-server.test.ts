/** A tenant's name server between Node's resolver and upstream servers of the test, all on loopback. */
import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import dns, { type Packet } from 'dns-packet';
import { NAME_SERVER } from '../../../../../node/base/net/addresses.ts';
import {
  framed,
  GIVE_UP_MS,
  messagesIn,
  NEXT_SERVER_MS,
  type Upstream,
} from '../../../../../node/worker/firewall/dns-exchange.ts';
import { LIMITS, openNameServer, type Resolution } from '../../../../../node/worker/firewall/name-server.ts';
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

async function setUp(t: TestContext) {
  const clock = new FakeClock();
  const upstreams: Upstream[] = [];
  const resolutions: Resolution[] = [];
  const state = { verdict: Promise.resolve(true) };
  const onResolution = (resolution: Resolution) => {
    resolutions.push(resolution);
    return state.verdict;
  };
  const { ports, close } = await openNameServer({ upstreams: () => upstreams, onResolution }, clock);
  t.after(close);
  /** Returns the queries that it has got. */
  const addUpstream = async (reply: (query: Buffer) => Buffer[] = (query) => [replyTo(query)]) => {
    const queries: Buffer[] = [];
    const socket = createSocket('udp4', (query, { port }) => {
      queries.push(query);
      for (const each of reply(query)) socket.send(each, port, HOST);
    });
    await once(socket.bind(0, HOST), 'listening');
    t.after(() => socket.close());
    upstreams.push({ host: HOST, port: socket.address().port });
    return queries;
  };
  const resolver = new Resolver({ tries: 1, timeout: 60_000 });
  resolver.setServers([`${NAME_SERVER}:${ports.udp}`]);
  const resolve = (name = 'db.test') => resolver.resolve4(name).catch(({ code }) => code);
  const client = createSocket('udp4');
  t.after(() => client.close());
  const replies: Packet[] = [];
  client.on('message', (reply) => replies.push(dns.decode(reply)));
  const send = (message: Buffer) => client.send(message, ports.udp, NAME_SERVER);
  return { clock, upstreams, resolutions, state, ports, addUpstream, resolve, send, replies };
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

test('a server that fails or is silent gives way to the next, but a missing name is an answer', async (t) => {
  const { addUpstream, resolve, clock } = await setUp(t);
  await addUpstream((query) => [replyTo(query, { flags: 5, answers: [] })]);
  const silent = await addUpstream(() => []);
  await addUpstream((query) => [replyTo(query, { flags: 3, answers: [] })]);
  const last = await addUpstream();
  const resolved = resolve();
  await eventually('the second query', () => silent.length > 0);
  clock.advance(NEXT_SERVER_MS);
  assert.equal(await resolved, 'ENOTFOUND');
  assert.equal(last.length, 0);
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

test('what is not one question is not forwarded', async (t) => {
  const { addUpstream, resolve, send } = await setUp(t);
  const queries = await addUpstream();
  const question = { type: 'A', name: 'db.test' } as const;
  for (const message of [
    Buffer.from('no DNS at all'),
    replyTo(queryOf(1)),
    dns.encode({ type: 'query', questions: [] }),
    dns.encode({ type: 'query', questions: [question, question] }),
  ])
    send(message);
  await resolve();
  assert.equal(queries.length, 1);
});

test('queries in progress are bounded, and end when their servers stay silent', async (t) => {
  const { addUpstream, resolve, send, clock, replies } = await setUp(t);
  const queries = await addUpstream((query) => (query.includes('slow') ? [] : [replyTo(query)]));
  for (let id = 1; id <= LIMITS.queries; id++) {
    send(queryOf(id, 'slow.test'));
    if (id % 64 === 0) await eventually('the queries', () => queries.length === id);
  }
  assert.equal(await resolve(), 'ESERVFAIL');
  clock.advance(GIVE_UP_MS);
  await eventually('a failure', () => replies.length > 0);
  assert.deepEqual(await resolve(), ['10.0.0.5']);
});

test('a connection is forwarded over TCP, and ends after a few queries', async (t) => {
  const { upstreams, ports, resolutions } = await setUp(t);
  await using upstream = createServer((socket) =>
    socket.once('data', (frame: Buffer) => socket.end(framed(replyTo(frame.subarray(2))))),
  ).listen(0, HOST);
  await once(upstream, 'listening');
  upstreams.push({ host: HOST, port: (upstream.address() as AddressInfo).port });
  const socket = connect(ports.tcp, NAME_SERVER);
  socket.write(Buffer.concat([1, 2, 3, 4, 5].map((id) => framed(queryOf(id)))));
  const received = await buffer(socket);
  async function* byteByByte() {
    for (const byte of received) yield Buffer.from([byte]);
  }
  const ids = await Array.fromAsync(messagesIn(byteByByte()), (reply) => dns.decode(reply).id);
  assert.deepEqual(ids, [1, 2, 3, 4]);
  assert.equal(resolutions.length, LIMITS.queriesOfConnection);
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

test("of a query's additional records, only the EDNS options are forwarded", async (t) => {
  const { addUpstream, send } = await setUp(t);
  const queries = await addUpstream();
  const additionals: Packet['additionals'] = [
    { type: 'TXT', name: 'db.test', data: 'other' },
    {
      type: 'OPT',
      name: '.',
      udpPayloadSize: 1232,
      extendedRcode: 0,
      ednsVersion: 0,
      flags: 0,
      flag_do: false,
      options: [],
    },
  ];
  send(dns.encode({ type: 'query', questions: [{ type: 'A', name: 'db.test' }], additionals }));
  const forwarded = dns.decode(await eventually('the query', () => queries[0]));
  assert.deepEqual(
    forwarded.additionals?.map(({ type }) => type),
    ['OPT'],
  );
});

test('a server that answers SERVFAIL gives way to the next', async (t) => {
  const { addUpstream, resolve } = await setUp(t);
  await addUpstream((query) => [replyTo(query, { flags: 2, answers: [] })]);
  await addUpstream();
  assert.deepEqual(await resolve(), ['10.0.0.5']);
});

test('the answer of a slow server counts after the last server has been asked', async (t) => {
  const { addUpstream, upstreams, resolve, clock } = await setUp(t);
  const slow = createSocket('udp4');
  await once(slow.bind(0, HOST), 'listening');
  t.after(() => slow.close());
  upstreams.push({ host: HOST, port: slow.address().port });
  await addUpstream(() => []);
  const resolved = resolve();
  const [query, { port }] = await once(slow, 'message');
  await clock.advance(NEXT_SERVER_MS);
  await clock.advance(NEXT_SERVER_MS);
  slow.send(replyTo(query), port, HOST);
  assert.deepEqual(await resolved, ['10.0.0.5']);
});

test('a name that would end early when it is forwarded is dropped', async (t) => {
  const { addUpstream, resolve, send } = await setUp(t);
  const queries = await addUpstream();
  const query = queryOf(1, 'other_test__x.db.test');
  send(Buffer.from(query.toString('latin1').replaceAll('_', '.'), 'latin1'));
  await resolve();
  assert.deepEqual(
    queries.map((each) => dns.decode(each).questions?.[0]?.name),
    ['db.test'],
  );
});
