/** The upper bound for this stack: Fastify piping to two Python processes, without authentication, limits or a sandbox. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fastify } from 'fastify';

const LOOP =
  'import json, sys\nfor line in sys.stdin: print(json.dumps({"n": 2 * json.loads(line)["n"]}), flush=True)';

const workers = [0, 1].map(() => {
  const { stdin, stdout } = spawn('python3', ['-c', LOOP], { stdio: ['pipe', 'pipe', 'inherit'] });
  const waiting: ((line: string) => void)[] = [];
  createInterface(stdout).on('line', (line) => waiting.shift()?.(line));
  return { stdin, waiting };
});

await fastify()
  .post('/', (request, reply) => {
    const { stdin, waiting } = workers.reduce((a, b) => (b.waiting.length < a.waiting.length ? b : a));
    waiting.push((line) => reply.type('application/json').send(line));
    stdin.write(`${JSON.stringify(request.body)}\n`);
  })
  .listen({ host: '127.0.0.1', port: Number(process.env.PORT) });
