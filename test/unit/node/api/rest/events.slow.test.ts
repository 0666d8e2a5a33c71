/** `GET /events`: where a stream starts, how it resumes and when it ends. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { describe, test } from 'node:test';
import { HEARTBEAT_MS, streamEvents } from '../../../../../node/api/rest/event-streams.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { spec, stateWithTask } from '../../cluster/state/fixtures.ts';
import { nobodyTrusted, noMasterAuthority, type Rest, startRest, until } from './harness.ts';
import { StubNode } from './stub-node.ts';

const withoutRuns = (): StubNode => new StubNode(stateWithTask());

/** Queues runs, each of which produces an event. */
const queue = ({ apply }: StubNode, ...ids: readonly string[]): void => {
  for (const id of ids) apply({ type: 'run-create', spec: spec(id), assignment: null });
};

/** Parses the stream as `EventSource` does. */
class EventClient {
  text = '';
  ended = false;
  readonly response: IncomingMessage;

  constructor(response: IncomingMessage) {
    this.response = response;
    response.setEncoding('utf8').on('data', (text: string) => {
      this.text += text;
    });
    response.on('error', () => {});
    response.once('end', () => {
      this.ended = true;
    });
  }

  static async of({ port }: Rest, query = '', headers: Record<string, string> = {}): Promise<EventClient> {
    const asked = request({ port, host: '127.0.0.1', path: `/events${query}`, headers, agent: false }).end();
    const [response] = await once(asked, 'response');
    const follower = new EventClient(response);
    if (response.statusCode === 200) await until(() => follower.text !== '', 'the stream to begin');
    return follower;
  }

  get runs(): string[] {
    return this.events.map(({ run_id: id }) => String(id));
  }
  get events(): Record<string, unknown>[] {
    return [...this.text.matchAll(/^data: (.*)$/gm)].map(([, data]) => JSON.parse(data ?? ''));
  }
  get lastId(): string {
    return /.*id: (\d+)\n/s.exec(this.text)?.[1] ?? '';
  }
  async receives(count: number): Promise<string[]> {
    await until(() => this.events.length >= count, `${count} events`);
    return this.runs;
  }
}

describe('the event stream', () => {
  test('the event stream sends new events even without a master, and resumes after Last-Event-ID', async () => {
    const stub = withoutRuns();
    stub.authorityNow = noMasterAuthority;
    await using rest = await startRest({}, stub);
    queue(stub, 'r1');
    const first = await EventClient.of(rest);
    assert.equal(first.response.headers['content-type'], 'text/event-stream');
    queue(stub, 'r2');
    assert.deepEqual(await first.receives(1), ['r2']);
    assert.deepEqual(first.events[0], {
      type: 'run-queued',
      id: 4,
      at: '1970-01-01T00:00:01.000Z',
      purpose: 'run',
      run_id: 'r2',
      task_id: 'task-1',
      function_name: 'sort',
    });
    first.response.destroy();
    queue(stub, 'r3', 'r4');
    // A browser reconnects to the same URL, so the header must override the query.
    const again = await EventClient.of(rest, '?after=2', { 'last-event-id': first.lastId });
    assert.deepEqual(await again.receives(2), ['r3', 'r4']);
    const other = await EventClient.of(rest, '?after=3&run=r4');
    assert.deepEqual(await other.receives(1), ['r4']);
  });

  test('the event stream waits until a lagging node reaches the requested event id', async () => {
    await using rest = await startRest({}, withoutRuns());
    const ahead = await EventClient.of(rest, '?after=4');
    queue(rest.stub, 'r1', 'r2', 'r3');
    assert.deepEqual(await ahead.receives(1), ['r3']);
  });

  test('the event stream tells the client when requested events have been discarded', async () => {
    await using rest = await startRest({}, withoutRuns());
    const ids = Array.from({ length: 9 }, (_, index) => `r${index}`);
    queue(rest.stub, ...ids);
    const late = await EventClient.of(rest, '?after=1&type=run-ended');
    await late.receives(1);
    assert.deepEqual(late.events, [{ type: 'events-missed', id: 7, at: null, after: 1 }]);
  });

  test('the event stream refuses invalid parameters', async () => {
    await using rest = await startRest({}, withoutRuns());
    assert.equal((await rest.call('GET', '/events?node=host.example&task=a%20b')).status, 200);
    for (const [query, headers, message] of [
      ['?after=x', {}, /"after" must be a whole number/],
      ['?type=run', {}, /"type" must be/],
      ['', { 'last-event-id': 'x' }, /Last-Event-ID must be/],
    ] as const) {
      const reply = await rest.call('GET', `/events${query}`, undefined, headers);
      assert.equal(reply.status, 400, reply.text);
      assert.match(String(reply.json.message), message);
    }
  });

  test('the event stream ends when the node stops', async () => {
    const rest = await startRest({ stopTimeoutMs: 60_000 });
    const follower = await EventClient.of(rest);
    await rest.server.stop();
    await until(() => follower.ended, 'the end of the answer');
  });

  test('the event stream sends nothing after its token is revoked', async () => {
    await using rest = await startRest({}, withoutRuns(), { trusts: nobodyTrusted });
    const headers = rest.stub.addToken('given', 'read');
    const follower = await EventClient.of(rest, '', headers);
    queue(rest.stub, 'r1');
    await follower.receives(1);
    rest.stub.authenticator.delete('given');
    await rest.server.sync();
    queue(rest.stub, 'r2');
    await until(() => follower.ended, 'the end of the answer');
    assert.deepEqual(follower.runs, ['r1']);
    assert.equal((await rest.call('GET', '/events', undefined, headers)).status, 401);
  });

  test('event streams are limited per caller, and a closed stream frees its slot', async () => {
    await using rest = await startRest({ maxEventStreams: 5 }, undefined, { trusts: nobodyTrusted });
    const callers = ['a', 'b', 'c'].map((name) => rest.stub.addToken(name, 'read'));
    const follow = async (caller: number) => (await EventClient.of(rest, '', callers[caller])).response;
    const held = [await follow(0), await follow(0)];
    const refused = await rest.call('GET', '/events', undefined, callers[0]);
    assert.equal(refused.status, 503);
    assert.match(refused.text, /streams .*\(2 of them are yours\)/);
    for (const caller of [1, 1, 2]) assert.equal((await follow(caller)).statusCode, 200);
    assert.equal((await follow(2)).statusCode, 503);
    held[0]?.destroy();
    while ((await follow(2)).statusCode !== 200);
  });
});

test("an idle event stream gets heartbeats that move the client's resume position past filtered-out events", async () => {
  const stub = withoutRuns();
  const clock = new FakeClock();
  const controller = new AbortController();
  const filter = { type: 'run-ended', run: null, task: null, node: null, within: null } as const;
  const stream = streamEvents(
    { after: null, filter },
    {
      feed: stub.services.events,
      staleMs: () => 0,
      endReason: () => null,
      clock,
      signal: controller.signal,
    },
  );
  assert.equal((await stream.next()).value, 'retry: 1000\nid: 0\n\n');
  const next = stream.next();
  queue(stub, 'r1');
  await settled();
  await clock.pass(HEARTBEAT_MS + 100);
  assert.equal((await next).value, ':\nid: 3\n\n');
  const last = stream.next();
  controller.abort();
  assert.equal((await last).done, true);
});

test('a node that was removed from the cluster sends its remaining events and the reason, then ends the event stream', async () => {
  const stub = withoutRuns();
  await using rest = await startRest({}, stub);
  const follower = await EventClient.of(rest);
  queue(stub, 'r1');
  await follower.receives(1);
  stub.removed = 'this node was removed from its cluster';
  queue(stub, 'r2');
  await until(() => follower.ended, 'the end of the stream');
  const [, last, end] = follower.events;
  assert.equal(last?.run_id, 'r2');
  assert.deepEqual(end, { type: 'events-ended', id: last?.id, at: null, reason: stub.removed });
  // Browsers reconnect anyway, so the stream asks for a long delay.
  assert.match(follower.text, /retry: 60000\nid: \d+\ndata: .*events-ended/);
  const again = await EventClient.of(rest);
  await until(() => again.ended, 'the end of a second stream');
});

test('the event stream does not wait forever for an event id that comes from a different Raft log', async () => {
  const stub = withoutRuns();
  const clock = new FakeClock();
  queue(stub, 'r1');
  let stale: number | null = null;
  const filter = { type: null, run: null, task: null, node: null, within: null };
  const { signal } = new AbortController();
  const stream = streamEvents(
    { after: 99, filter },
    { feed: stub.services.events, staleMs: () => stale, endReason: () => null, clock, signal },
  );
  await stream.next();
  const received = async () => {
    const next = stream.next();
    await settled();
    await clock.pass(HEARTBEAT_MS + 100);
    return (await next).value;
  };
  assert.equal(await received(), ':\nid: 99\n\n');
  stale = 200;
  assert.equal(await received(), 'id: 3\ndata: {"type":"events-missed","id":3,"at":null,"after":99}\n\n');
  queue(stub, 'r2');
  assert.match(await received(), /"run_id":"r2"/);
});
