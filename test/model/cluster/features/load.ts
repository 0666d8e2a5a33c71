import type { SimulatedNode } from '../node.ts';

/** Repeats `call` at each node until one that began after the end of `action` has returned. */
export async function underLoad(
  nodes: readonly SimulatedNode[],
  call: (via: SimulatedNode) => Promise<unknown>,
  action: () => Promise<unknown>,
): Promise<void> {
  let isOver = false;
  const client = async (via: SimulatedNode): Promise<void> => {
    while (!isOver) await call(via);
    await call(via);
  };
  const acting = action().finally(() => {
    isOver = true;
  });
  for (const result of await Promise.allSettled([acting, ...nodes.map(client)]))
    if (result.status === 'rejected') throw result.reason;
}
