/**
 * A worker that resident.test.ts kills. It has an idle process with a child, and prints a line once the child exists.
 */
import { NO_SANDBOX } from './isolation/machine.ts';
import { residentBench } from './resident-bench.ts';

const [, , base = '', taskId = ''] = process.argv;
const node = await residentBench({ base, isolation: NO_SANDBOX ? {} : { sandbox: 'on' } });
const instance = await node.open(await node.define('python', { taskId }));
await instance.value('os.system("setsid sleep 300 &")');
process.stdout.write('ready\n');
