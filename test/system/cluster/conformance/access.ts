/** Who may call, and how much. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { Behaviour, Cell } from './cell.ts';
import type { CallOptions, Client } from './client.ts';
import type { Head } from './connection.ts';
import { type Entry, OTHER_TENANT, TENANT, type Token } from './entries.ts';
import { PATIENCE_MS, within } from './patience.ts';

/** A stream must end "within a few seconds". The rest of this time is for a loaded machine. */
const STREAM_END_MS = Math.min(PATIENCE_MS, 30_000);
/** With `--rate-limit 1`, a token may make this many calls in a window of 5 s. A slow clock stretches that. */
const RATE = { calls: 500, clockSpeed: 0.025, windowMs: 200_000 };

const unauthorized = ({ credentials }: Entry): number => (credentials === 'signature' ? 403 : 401);
const hasNoToken = ({ credentials }: Entry): string | false =>
  credentials === 'local user' && 'it has no token';
const hasNoStream = ({ response }: Entry): string | false =>
  response === 'value' && 'its response is not streamed';

async function refusalsOf({ site, entry }: Cell): Promise<(readonly [CallOptions, number])[]> {
  if (entry.credentials === 'local user')
    return [
      [{ headers: { 'x-forwarded-for': '192.0.2.1' } }, 401],
      [{ headers: { origin: 'https://example.com' } }, 403],
      [{ headers: { host: 'example.com' } }, 403],
    ];
  const forged = { token: `fsa_${'0'.repeat(64)}`, aws_secret_access_key: 'wrong' };
  return [
    [{ token: null, headers: { via: 'proxy' } }, unauthorized(entry)],
    [{ token: { ...site.token, ...forged } }, unauthorized(entry)],
    [{ token: await site.newToken({ tenant: OTHER_TENANT }) }, 403],
    // An access key needs at least the scope `submit`.
    ...(entry.credentials === 'bearer'
      ? [[{ token: await site.newToken({ scope: 'read', aws: false }) }, 403] as const]
      : []),
  ];
}

async function assertRefused(
  cell: Cell,
  client: Client,
  options: CallOptions,
  expected: number,
): Promise<void> {
  const tag = cell.tag();
  const { status, body } = await (await cell.again(client)).call({ ...options, tag });
  assert.deepEqual([status, cell.runsOf(tag)], [expected, 0], String(body));
}

interface Flow {
  readonly client: Client;
  readonly tag: string;
  readonly head: Head;
}

const startFlows = (cell: Cell, token: Token, entries: readonly Entry[]): Promise<Flow[]> =>
  cell.each(
    async (client) => {
      const tag = cell.tag();
      return { client, tag, head: await client.flow({ tag, token }) };
    },
    { entries },
  );

async function assertEnds(cell: Cell, { client, tag, head }: Flow): Promise<void> {
  const { report } = await within(`the end of a ${client.entry.name}`, client.read(head), STREAM_END_MS);
  if (client.entry.response === 'stream') assert.equal(report, null, 'the response looks complete');
  await cell.until('closed', tag);
}

export const ACCESS: readonly Behaviour[] = [
  {
    name: 'bad credentials are refused, also after a good call on the same connection',
    async check(cell) {
      const refusals = await refusalsOf(cell);
      await cell.each(async (client, index) => {
        const { report } = await client.ok({ tag: cell.tag() });
        assert.equal(report.headers?.authorization, undefined);
        await assertRefused(cell, client, ...(refusals[index % refusals.length] ?? assert.fail()));
      });
    },
  },
  {
    name: 'tenants with equal names each reach their own function, also on one connection',
    async check(cell) {
      const other = await cell.site.newToken({ tenant: OTHER_TENANT });
      await cell.each(async (client) => {
        for (const variant of ['main', 'alias'] as const)
          for (const tenant of [TENANT, OTHER_TENANT]) {
            const token = tenant === TENANT ? cell.site.token : other;
            const { report } = await (await cell.again(client)).ok({
              tag: cell.tag(),
              tenant,
              token,
              variant,
            });
            assert.equal(report.mark.startsWith(OTHER_TENANT), tenant === OTHER_TENANT);
          }
      });
    },
  },
  {
    name: 'the very next call after a revocation is refused',
    except: hasNoToken,
    async check(cell) {
      const token = await cell.site.newToken();
      const clients = await cell.each((client) => client.ok({ tag: cell.tag(), token }).then(() => client));
      await cell.site.api('DELETE', `/tokens/${token.id}`);
      await Promise.all(
        clients.map((client) => assertRefused(cell, client, { token }, unauthorized(cell.entry))),
      );
    },
  },
  {
    name: 'a call whose body arrives after a revocation is refused',
    except: (entry) =>
      hasNoToken(entry) || (entry.program === 'server' && 'its body is streamed to the function'),
    async check(cell) {
      const token = await cell.site.newToken();
      const calls = await cell.each(async (client) => {
        await client.ok({ tag: cell.tag(), token });
        const tag = cell.tag();
        const bytes = client.bytesOf({ tag, token });
        client.connection.write(bytes.slice(0, -1));
        return { client, tag, rest: bytes.slice(-1) };
      });
      await cell.site.api('DELETE', `/tokens/${token.id}`);
      for (const { client, tag, rest } of calls) {
        client.connection.write(rest);
        assert.deepEqual([(await client.read()).status, cell.runsOf(tag)], [unauthorized(cell.entry), 0]);
      }
    },
  },
  {
    name: 'a revocation ends the streams of its token, and no others',
    except: hasNoStream,
    async check(cell) {
      const token = await cell.site.newToken();
      const bystander = await cell.client();
      const tag = cell.tag();
      await bystander.flow({ tag });
      const flows = await startFlows(cell, token, cell.entries);
      assert.ok(flows.every(({ head }) => head.status <= 200));
      await cell.site.api('DELETE', `/tokens/${token.id}`);
      await Promise.all(flows.map((flow) => assertEnds(cell, flow)));
      assert.equal(cell.site.witness.count('closed', tag), 0);
      bystander.connection.destroy();
    },
  },
  {
    name: 'an expiry ends the streams of its token, and its next call is refused',
    except: hasNoToken,
    groupBy: () => '',
    async check(cell) {
      const streamed = cell.entries.filter((entry) => !hasNoStream(entry));
      // A slow machine needs a token that lasts longer.
      for (let leftMs = 2000; ; leftMs *= 2) {
        const token = await cell.site.newExpiringToken(leftMs);
        const flows = await startFlows(cell, token, streamed);
        const clients = await Promise.all(cell.entries.map((entry) => cell.client(entry)));
        const results = await Promise.all(clients.map((client) => client.call({ token, tag: cell.tag() })));
        const expiresAtMs = Date.parse(token.expires_at);
        if (Date.now() >= expiresAtMs) {
          for (const { client } of flows) client.connection.destroy();
          cell.discardCalls();
          continue;
        }
        assert.ok(results.every(({ report }) => report) && flows.every(({ head }) => head.status <= 200));
        await delay(expiresAtMs - Date.now() + 5);
        await Promise.all(
          clients.map((client) => assertRefused(cell, client, { token }, unauthorized(client.entry))),
        );
        return Promise.all(flows.map((flow) => assertEnds(cell, flow)));
      }
    },
  },
  {
    name: "the entries of a listener share a token's rate limit",
    except: hasNoToken,
    groupBy: ({ listener }) => listener,
    async check(cell) {
      const token = await cell.site.newToken();
      const startMs = performance.now();
      let admitted = 0;
      const windows = (): number => Math.ceil((performance.now() - startMs) / RATE.windowMs);
      const callUntilRefused = async (first: Client): Promise<void> => {
        for (let client = first; ; client = await cell.again(client)) {
          const tag = cell.tag();
          const { status, headers, report } = await client.call({ tag, token });
          if (report === null)
            return assert.deepEqual([status, cell.runsOf(tag), 'retry-after' in headers], [429, 0, true]);
          assert.ok(++admitted <= RATE.calls * windows(), `${admitted} calls were admitted`);
        }
      };
      const clients = await cell.each(async (client) => client);
      await cell.site.setRateLimit(1);
      await cell.site.setClocks({ speed: RATE.clockSpeed });
      try {
        await Promise.all(clients.map(callUntilRefused));
      } finally {
        await cell.site.setClocks({});
        await cell.site.setRateLimit(100_000);
      }
      // A gateway reserves 1 % of the limit at a time, and its own clock may end a reservation early.
      assert.ok(admitted >= 0.9 * RATE.calls, `only ${admitted} calls were admitted`);
    },
  },
];
