/**
 * Injects faults into real daemons. Each part lists its options at the top of its file:
 *
 *     npm test -- gauntlet [OPTIONS]         durable runs while the master fails (`writes.ts`)
 *     npm test -- gauntlet calls [OPTIONS]   direct calls while nodes are sick, lost or overloaded (`calls/main.ts`)
 */
await (process.argv[2] === 'calls' ? import('./calls/main.ts') : import('./writes.ts'));
