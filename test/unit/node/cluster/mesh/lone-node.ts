/**
 * A test program that runs one mesh in its own process. Given a JSON member list, the program prints its own member
 * entry and runs until it is killed. Given `stop`, the program starts and stops a small cluster and prints "stopped".
 * It then exits only if no leftover timer or socket keeps the process alive.
 */
import { Fleet, hostPort } from './fleet.ts';

const [argument = ''] = process.argv.slice(2);

if (argument === 'stop') {
  const fleet = await Fleet.of(3);
  await fleet.form();
  await fleet.at(0).mesh.call(fleet.at(1).mesh.id, { type: 'held', masterTerm: 1 });
  // A connection from an unauthenticated peer makes the mesh start a ten-second timer, which must not outlive the
  // mesh.
  const stranger = await fleet.add();
  await stranger.mesh.join(hostPort(fleet.at(0)), { type: 'invite', clusterId: 'x', members: [] });
  await fleet[Symbol.asyncDispose]();
  process.stdout.write('stopped\n');
} else {
  const fleet = await Fleet.of(1);
  fleet.at(0).mesh.setCluster('test', JSON.parse(argument));
  process.stdout.write(`${JSON.stringify(fleet.known()[0])}\n`);
}
