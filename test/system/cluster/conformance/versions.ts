/** Which version of a function a call reaches. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { Behaviour } from './cell.ts';
import type { Client } from './client.ts';

/** With an even split, all these calls reach the same version once in 2^39 checks. */
const CANARY_CALLS = 40;

export const VERSIONS: readonly Behaviour[] = [
  {
    name: 'calls follow an alias as soon as it moves, and a canary gets a share of them',
    async check(cell) {
      const { site, entry } = cell;
      const marksOf = async (clients: readonly Client[]): Promise<Set<string>> => {
        const call = async (client: Client) =>
          (await cell.again(client)).ok({ tag: cell.tag(), variant: 'alias' });
        return new Set((await Promise.all(clients.map(call))).map(({ report }) => report.mark));
      };
      await site.setAlias(entry.program, { version: 1 });
      const clients = await cell.each(async (client) => client, { variant: 'alias' });
      assert.deepEqual(await marksOf(clients), new Set(['1']));
      await site.setAlias(entry.program, { version: 1, canary: { version: 2, weight: 0.5 } });
      let seen = new Set<string>();
      for (let calls = 0; calls < CANARY_CALLS && seen.size < 2; calls += clients.length)
        seen = new Set([...seen, ...(await marksOf(clients))]);
      assert.deepEqual(seen, new Set(['1', '2']));
      await site.setAlias(entry.program, { version: 2 });
      assert.deepEqual(await marksOf(clients), new Set(['2']));
    },
  },
  {
    name: 'no call fails during a deploy, and every later call reaches the new version',
    groupBy: ({ program }) => program,
    async check(cell) {
      const mark = randomUUID();
      const clients = await cell.each(async (client) => client);
      let isDeployed = false;
      const deploy = async (): Promise<void> => {
        await cell.site
          .api('PATCH', `/functions/${cell.entry.program}`, { environment: { MARK: mark } })
          .finally(() => {
            isDeployed = true;
          });
      };
      const keepCalling = async (first: Client): Promise<void> => {
        for (let client = first; ; client = await cell.again(client)) {
          const isLater = isDeployed;
          const tag = cell.tag();
          const { report } = await client.ok({ tag });
          assert.equal(cell.runsOf(tag), 1);
          if (isLater) return assert.equal(report.mark, mark);
        }
      };
      await Promise.all([deploy(), ...clients.map(keepCalling)]);
    },
  },
];
