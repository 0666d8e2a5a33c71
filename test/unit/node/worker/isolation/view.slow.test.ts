/** Tests what programs see in a sandbox. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LaunchBench, type LaunchBenchOptions } from '../launch-bench.ts';
import { NO_SANDBOX, sandboxUsers } from './machine.ts';

const python = { command: '/usr/bin/python3' };
/** These paths keep everything that the sandbox exposes out of /tmp, where programs usually write. */
const system = { searchPath: '/usr/bin:/bin', base: '/var/tmp' };
/** `without-mount-template.slow.test.ts` repeats these tests with a launcher that cannot enter its mount template. */
const HAS_MOUNT_TEMPLATE = process.env.TEST_LAUNCHER === undefined;

for (const [name, runAs] of sandboxUsers()) {
  const bench = (options: LaunchBenchOptions = {}) =>
    LaunchBench.create({ ...options, isolation: { runAs, sandbox: 'on' } });

  describe(`in the sandbox of ${name}`, { skip: NO_SANDBOX }, () => {
    test("a run sees its own directory, but not the names of other runs' directories", async () => {
      await using worker = await bench(system);
      const source = `import os, time
open('here', 'w').close()
parent, own = os.path.split(os.path.dirname(os.getcwd()))
print(os.listdir(parent) == [own], os.listdir('.').count('here'))
print(os.listdir('/run/secrets'), [name for name in os.listdir('/proc') if name.isdigit()] < ['3'])
time.sleep(0.3)`;
      const reports = await Promise.all([worker.run(source, python), worker.run(source, python)]);
      for (const report of reports) assert.equal(report.stdout, 'True 1\n[] True\n', JSON.stringify(report));
    });

    test('a run gets a network namespace that has never carried traffic', async () => {
      await using worker = await bench();
      const source = `import socket
def sent(): return open('/proc/net/dev').read().split('lo:')[1].split()[1]
before = sent()
listener = socket.create_server(('127.0.0.1', 4000))
with socket.create_connection(('127.0.0.1', 4000)) as client:
    # The side that closes first leaves the port in use for a minute.
    server = listener.accept()[0]
    server.close()
    client.recv(1)
print(before, sent() != '0')`;
      for (let i = 0; i < 3; i++) {
        const { stdout, stderr } = await worker.run(source, python);
        assert.equal(stdout, '0 True\n', stderr);
      }
    });

    test("a run's result names its sandbox tool, and the launcher reports an unusable mount template", async () => {
      await using worker = await bench();
      const { result } = await worker.run('true', { command: 'sh' });
      assert.equal(result?.isolation?.sandbox, 'launcher');
      const slowness = worker.launcher.slowness;
      if (HAS_MOUNT_TEMPLATE) assert.equal(slowness, null);
      else assert.match(slowness ?? '', /mount template.*operation not permitted/);
    });
  });
}
