/** An AWS SDK repeats a call after a timeout or a broken connection. The tag of a call is also its invocation id. */
import assert from 'node:assert/strict';
import { gatewaysOf } from '../../../support/gateways.ts';
import type { Behaviour, Cell } from './cell.ts';
import type { Client } from './client.ts';
import type { Entry } from './entries.ts';

interface Attempt {
  readonly client: Client;
  readonly tag: string;
}

const isNotLambda = ({ credentials }: Entry): string | false =>
  credentials !== 'signature' && 'it has no invocation id';

const finishCalls = (cell: Cell): Promise<Attempt[]> =>
  cell.each(async (client) => {
    const tag = cell.tag();
    await client.ok({ tag });
    return { client, tag };
  });

const holdCalls = (cell: Cell): Promise<Attempt[]> =>
  cell.each(async (client) => {
    const tag = cell.heldTag();
    client.send({ tag });
    await cell.until('ran', tag);
    return { client, tag };
  });

/** Retries each call on a new connection. A retry may get the first attempt's result, but must not be retried again. */
async function assertRetriesDoNotRun(cell: Cell, attempts: readonly Attempt[]): Promise<void> {
  const retries = await Promise.all(
    attempts.map(async ({ client, tag }) => ({ client: await cell.client(client.entry), tag })),
  );
  for (const { client, tag } of retries) client.send({ tag });
  await (await cell.client()).ok({});
  cell.site.witness.releaseAll();
  for (const { client, tag } of retries) {
    const { status, body } = await client.read();
    assert.ok(status === 200 || status === 409, `${status} ${body}`);
    assert.equal(cell.runsOf(tag), 1);
  }
}

export const RETRIES: readonly Behaviour[] = [
  {
    name: 'the retry of a finished call gets 409, on the same connection and on a new one',
    except: isNotLambda,
    async check(cell) {
      for (const { client, tag } of await finishCalls(cell))
        for (const retrying of [client, await cell.client()])
          assert.deepEqual([(await retrying.call({ tag })).status, cell.runsOf(tag)], [409, 1]);
    },
  },
  {
    name: 'the retry of a running call does not run, whether or not the first connection is still open',
    except: isNotLambda,
    async check(cell) {
      const attempts = await holdCalls(cell);
      for (const { client } of attempts.slice(2)) client.connection.destroy();
      await assertRetriesDoNotRun(cell, attempts);
    },
  },
  {
    name: 'no retry runs after the gateway was killed',
    except: (entry, { gateways }) => isNotLambda(entry) || (gateways === 0 && 'the gateway has no process'),
    groupBy: () => '',
    async check(cell) {
      const finished: Attempt[] = [];
      await cell.inPlace(async () => finished.push(...(await finishCalls(cell))));
      const running = await holdCalls(cell);
      process.kill(gatewaysOf(cell.site.node.pid)[0] ?? assert.fail('no gateway'), 'SIGKILL');
      cell.site.closeSpares();
      for (const { client } of running) assert.equal(await client.connection.readHead(), null);
      await assertRetriesDoNotRun(cell, [...finished, ...running]);
    },
  },
];
