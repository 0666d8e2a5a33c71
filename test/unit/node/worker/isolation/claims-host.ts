/**
 * A stand-in for a daemon in another PID namespace. It claims uid 7, prints the uids that it considers orphaned, and
 * waits.
 */
import { UidClaims } from '../../../../../node/worker/isolation/uid-claims.ts';

const claims = new UidClaims({ directory: process.argv[2] ?? '', searchPath: process.env.PATH ?? '' });
await claims.claim({ uid: 7, directory: '/work/host-1' });
const orphans = await claims.recover(async () => []);
process.stdout.write(JSON.stringify(orphans.map(({ uid }) => uid)));
process.stdin.resume();
