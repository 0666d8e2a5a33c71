/** HTTP's edge cases, and clients and functions that stop halfway. */
import assert from 'node:assert/strict';
import type { Behaviour } from './cell.ts';
import { type Result, succeeded } from './client.ts';
import type { Entry } from './entries.ts';

/** A gateway reads a body of this size in several turns. */
const LARGE_BYTES = 300_000;

const hasNoBody = ({ response }: Entry): string | false =>
  response === 'websocket' && 'it has no HTTP bodies';

/** The headers of a response, without the values that differ between calls. */
const shapeOf = ({ headers }: Result): Record<string, string | boolean> =>
  Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [
      name,
      /^(date|server-timing|content-length|fsched-cache)$|request-?id$/.test(name) || value,
    ]),
  );

export const TRANSPORT: readonly Behaviour[] = [
  {
    name: 'pipelined calls get their responses in order and with the same headers, also around a large one',
    except: hasNoBody,
    check: (cell) =>
      cell.each(async (client, index) => {
        const large = index === 0 ? [{ tag: cell.tag(), bodyBytes: LARGE_BYTES }, { tag: cell.tag() }] : [];
        const calls = [{ tag: cell.tag() }, { tag: cell.tag() }, { tag: cell.tag() }, ...large];
        client.connection.write(calls.map((call) => client.bytesOf(call)).join(''));
        const shapes = [];
        for (const { tag } of calls) shapes.push(shapeOf(succeeded(await client.read(), tag)));
        assert.deepEqual(shapes[0], shapes.at(-1));
        assert.ok(calls.every(({ tag }) => cell.runsOf(tag) === 1));
      }),
  },
  {
    name: 'two Host headers get 400',
    check: (cell) =>
      cell.each(async (first) => {
        await first.ok({ tag: cell.tag() });
        const client = await cell.again(first);
        const tag = cell.tag();
        client.connection.write(client.bytesOf({ tag }).replace(/^host: .*\r\n/m, '$&$&'));
        assert.deepEqual([(await client.read()).status, cell.runsOf(tag)], [400, 0]);
      }),
  },
  {
    name: 'an absolute request target gives the path and the host',
    check: (cell) =>
      cell.each(async (first) => {
        await first.ok({ tag: cell.tag() });
        const client = await cell.again(first);
        const { listener } = client.entry;
        const tag = cell.tag();
        const { url, headers } = client.entry.request('main', {});
        const absolute = client.bytesOf({ tag }).replace(' /', ` http://${headers.host}/`);
        client.connection.write(
          listener === 'URL' ? absolute.replace(/^host: .*/m, 'host: ignored.example') : absolute,
        );
        const { report } = succeeded(await client.read(), tag);
        if (listener === 'URL') assert.deepEqual([report.path, report.headers?.host], [url, headers.host]);
      }),
  },
  {
    name: 'a truncated request does not run, even if the part that arrived is valid',
    except: hasNoBody,
    async check(cell) {
      const tags = await cell.each(async (client) => {
        await client.ok({ tag: cell.tag() });
        const tag = cell.tag();
        client.connection.write(client.bytesOf({ tag, bodyBytes: 100 }).slice(0, -1));
        client.connection.halfClose();
        await client.connection.untilClosed();
        return tag;
      });
      await (await cell.client()).ok({ tag: cell.tag() });
      assert.ok(tags.every((tag) => cell.runsOf(tag) === 0));
    },
  },
  {
    name: 'a client that half-closes after its request gets its response',
    except: (entry) =>
      hasNoBody(entry) ||
      (entry.credentials === 'local user' && 'only the owner of an established connection is trusted'),
    async check(cell) {
      const calls = await cell.each(async (client) => {
        const tag = cell.heldTag();
        client.send({ tag });
        client.connection.halfClose();
        await cell.until('ran', tag);
        return { client, tag };
      });
      await (await cell.client()).ok({ tag: cell.tag() });
      cell.site.witness.releaseAll();
      for (const { client, tag } of calls) {
        succeeded(await client.read(), tag);
        await client.connection.untilClosed();
      }
    },
  },
  {
    name: 'a response that fails halfway does not look complete',
    except: ({ response }) => response !== 'stream' && 'it has no streamed HTTP body',
    check: (cell) =>
      cell.each(async (client) => {
        const tag = cell.tag();
        const { status, body, report, isComplete } = await client.call({ tag, action: 'cut' });
        // Lambda's event stream reports the failure in its last event.
        assert.deepEqual(
          [status, body.includes(tag), report, isComplete],
          [200, true, null, client.entry.listener === 'REST'],
        );
      }),
  },
  {
    name: 'a queued call whose client disconnects never runs',
    except: (_entry, { slots }) => slots === 'borrowed' && 'queued calls get granted slots',
    async check(cell) {
      const holder = await cell.client();
      const held = cell.heldTag();
      holder.send({ variant: 'solo', tag: held });
      await cell.until('ran', held);
      // The node handles events in order, so after a whole call it has handled those that came before.
      const roundTrip = async () => (await cell.client()).ok({ tag: cell.tag() });
      const queued = await cell.each(async (client) => {
        const tag = cell.tag();
        client.send({ variant: 'solo', tag });
        return { client, tag };
      });
      await roundTrip();
      for (const { client } of queued) client.connection.destroy();
      await roundTrip();
      cell.site.witness.releaseAll();
      succeeded(await holder.read(), held);
      await (await cell.again(holder)).ok({ variant: 'solo', tag: cell.tag() });
      assert.ok(queued.every(({ tag }) => cell.runsOf(tag) === 0));
    },
  },
  {
    name: 'a call whose client disconnects while it runs is not repeated, and disturbs no other call',
    async check(cell) {
      const calls = await cell.each(async (client, index) => {
        const tag = cell.heldTag();
        client.send({ tag });
        await cell.until('ran', tag);
        if (index % 2 === 0) client.connection.destroy();
        return { client, tag };
      });
      cell.site.witness.releaseAll();
      for (const [index, { client, tag }] of calls.entries())
        if (index % 2 === 1) succeeded(await client.read(), tag);
      await cell.prove();
      assert.ok(calls.every(({ tag }) => cell.runsOf(tag) === 1));
    },
  },
  {
    name: "a stream arrives as it is written, and a disconnect closes the function's end of it",
    except: ({ response }) => response === 'value' && 'its response is not streamed',
    check: (cell) =>
      cell.each(async (client) => {
        const tag = cell.tag();
        assert.ok((await client.flow({ tag })).status <= 200);
        client.connection.destroy();
        await cell.until('closed', tag);
      }),
  },
];
