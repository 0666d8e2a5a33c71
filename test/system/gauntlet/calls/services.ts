/**
 * The servers that handlers connect to: a recorder of executions, and a database that only accepts connections. They
 * run in this process, so the record outlives every node, and faults of the mesh do not affect it.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { SERVICE_ADDRESSES } from '../networks.ts';
import type { Execution } from './analysis.ts';

const [RECORDER_ADDRESS, DATABASE_ADDRESS] = SERVICE_ADDRESSES;
const PORT = 5432;

export { DATABASE_ADDRESS };

/** The variables with which handlers find the servers. */
export const SERVICE_VARIABLES = {
  RECORDER: `${RECORDER_ADDRESS}:${PORT}`,
  DATABASE: `${DATABASE_ADDRESS}:${PORT}`,
};

/**
 * Starts both servers, and returns the list to which the recorder appends.
 * @param nodeAt names the node that has an address
 */
export async function startServices(
  nodeAt: (address: string) => string,
  stack: AsyncDisposableStack,
): Promise<readonly Execution[]> {
  const executions: Execution[] = [];
  const recorder = stack.use(createSocket('udp4'));
  recorder.on('message', (id, { address }) =>
    executions.push({ id: String(id), node: nodeAt(address), atMs: performance.now() }),
  );
  await once(recorder.bind(PORT, RECORDER_ADDRESS), 'listening');
  const database = stack.use(createServer((socket) => socket.destroy()));
  await once(database.listen(PORT, DATABASE_ADDRESS), 'listening');
  return executions;
}
