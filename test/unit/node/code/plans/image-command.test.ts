import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findServers } from '../../../../../node/code/plans/plan.ts';
import { Project } from '../../../../../node/code/plans/project.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const GO = { 'go.mod': 'module shop', 'go.sum': '', 'main.go': 'package main\nfunc main() {}' };

async function offered(instructions: string, files: Record<string, string> = { 'run.py': '' }) {
  const Dockerfile = `FROM a AS build\nCMD ["python", "other.py"]\nFROM b\n${instructions}`;
  const { servers } = await findServers(new Project(memoryFiles({ ...files, Dockerfile })));
  const found = servers.find(({ serve }) => serve.source.includes('Dockerfile'));
  assert.ok(found === undefined || found.doubt !== undefined, 'it is never chosen');
  return (
    found &&
    [...found.builds.map(({ command }) => command), found.serve.command, found.port ?? []].flat().join(' ; ')
  );
}

test("an interpreter's command is offered with the project's paths and $PORT", async () => {
  assert.equal(
    await offered('CMD ["/usr/bin/python3.12", "run.py", "-d", "/my data"]'),
    "python run.py -d '/my data'",
  );
  assert.equal(
    await offered('WORKDIR /app\r\ncmd exec python \\\r\n  /app/run.py /app/data\r'),
    'python run.py /app/data',
  );
  assert.equal(
    await offered('EXPOSE 80/tcp\nENTRYPOINT ["node", "a.js"]\nCMD ["--port=80", "80", ":80", "180", "$80"]'),
    "node a.js --port=$PORT $PORT :$PORT 180 '$80'",
  );
  assert.equal(await offered('ENTRYPOINT ["/entrypoint.sh"]\nCMD ["python", "run.py"]'), 'python run.py');
  assert.equal(await offered('EXPOSE 8181\nCMD python run.py'), 'python run.py ; 8181');
  assert.equal(await offered('EXPOSE 99999\nCMD python run.py'), 'python run.py');
  assert.equal(await offered('CMD ["gunicorn", "a:b"]'), 'pip install gunicorn ; gunicorn a:b');
});

test('a compiled program gets the arguments', async () => {
  for (const instructions of [
    'CMD ["/shop", "-db", "a"]',
    'ENTRYPOINT ["/shop"]\nCMD ["-db", "a"]',
    'ENTRYPOINT ["/docker-entrypoint"]\nCMD ["-db", "a"]',
  ])
    assert.equal(
      await offered(instructions, GO),
      'go build -o bin/server . ; bin/server -db a',
      instructions,
    );
});

test('a command that adds nothing, needs a shell or is of another program is not offered', async () => {
  for (const instructions of [
    '',
    'CMD ["/shop"]',
    'CMD ["sh", "-c", "a"]',
    'CMD shop $FLAGS',
    `CMD shop ${'a'.repeat(999)}`,
  ])
    assert.equal(await offered(instructions, GO), undefined, instructions);
  assert.equal(await offered('CMD ["nginx", "-g", "daemon off;"]'), undefined);
  assert.equal(
    await offered('CMD ["npm", "start"]', { 'package.json': '{"scripts": {"start": "node a"}}' }),
    undefined,
  );
});
