/**
 * Injects faults into real daemons. Each part lists its options at the top of its file:
 *
 *     npm test -- gauntlet [OPTIONS]         durable runs while the master fails (`writes.ts`)
 *     npm test -- gauntlet calls [OPTIONS]   direct calls while nodes are sick, lost or overloaded (`calls/main.ts`)
 *     npm test -- gauntlet work [OPTIONS]    workers and asynchronous events under those faults and more (`work/main.ts`)
 *     npm test -- gauntlet volumes [DEPLOYS]  a SQLite application through deploys, failovers and crashes (`volumes.ts`)
 */
if (process.argv[2] === 'calls') await import('./calls/main.ts');
else if (process.argv[2] === 'work') await import('./work/main.ts');
else if (process.argv[2] === 'volumes') await import('./volumes.ts');
else await import('./writes.ts');
