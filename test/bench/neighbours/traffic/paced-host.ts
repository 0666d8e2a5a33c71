/** The process of the paced clients. It gets a `PacedOrder`, responds when it starts, and reports at the next message. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PacedOrder, Work } from './generators.ts';
import { pacedClients, Refusal } from './paced-client.ts';

/** Clients start at different times, so that their pieces do not arrive together. */
const STAGGER_MS = 200;
const RETRY_MS = 10;

process.on('disconnect', () => process.exit());
const [{ load, request }] = (await once(process, 'message')) as [PacedOrder];
const counts = { done: 0, bytes: 0, refused: 0, broken: 0 };
const newClient = pacedClients(load, request, (bytes) => {
  counts.bytes += bytes;
});

async function repeat(delayMs: number): Promise<never> {
  const exchange = newClient();
  await sleep(delayMs);
  for (;;) {
    try {
      await exchange();
      counts.done++;
    } catch (error) {
      counts[error instanceof Refusal ? 'refused' : 'broken']++;
      await sleep(RETRY_MS);
    }
  }
}

const { connections } = load.shape;
const startMs = performance.now();
for (let index = 0; index < connections; index++) void repeat((STAGGER_MS * index) / connections);
process.send?.('started');
await once(process, 'message');
process.send?.({ ...counts, seconds: (performance.now() - startMs) / 1000 } satisfies Work);
