import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import type { Handler } from '../../../../protocols/schema/function.ts';
import { functionBench, sandboxed } from './function-bench.ts';
import { NEEDS_ROOT, NO_SANDBOX, rangeOf } from './isolation/machine.ts';

type Files = Readonly<Record<string, string>>;
type Node = Awaited<ReturnType<typeof functionBench>>;

const PACKAGES = {
  'site-packages/dep.py': 'NAME = "dep"',
  'site-packages/bin/tool': '#!/usr/bin/env python3\nimport dep, shop\nprint("tool", dep.NAME, shop.NAME)',
};
const PROJECT = {
  'pyproject.toml': '[project]\nname = "My.Shop"\nversion = "1.2"\n[project.scripts]\nshop = "shop:Cli.main"',
  'src/shop/__init__.py': 'NAME = "shop"\nclass Cli:\n    def main(): print("script")',
};

async function deploy(
  node: Node,
  files: Files,
  packages: Files | null,
  revision = 3,
  handler: Handler | null = null,
): Promise<Partial<Dispatch>> {
  const blob = packages && (await node.pack(packages));
  const dependencies = blob && {
    ...({ runtime: 'python', manifest: blob.sha256, lock: blob } as const),
    environments: [{ platform: node.platforms.python ?? '', ...blob }],
  };
  const interpreter = { runtime: 'python', versions: '' } as const;
  return { ...(await node.deploy(files)), deployment: { handler, dependencies, interpreter, revision } };
}

for (const [mode, isolation, skip] of [
  ['in a sandbox', sandboxed(), NO_SANDBOX],
  ["as the daemon's user", {}, false],
  ['as another user', { runAs: rangeOf(8) }, NEEDS_ROOT],
] as const)
  test(`a shell script has a virtual environment with the dependencies and the project, ${mode}`, {
    skip,
  }, async () => {
    await using node = await functionBench({ isolation });
    const files = {
      'run.sh':
        'set -e; PYTHONPATH=. python app.py; tool; "$VIRTUAL_ENV/bin/tool"; shop; env -i "$VIRTUAL_ENV/bin/python" -Ic "import dep, shop"',
      'app.py': `import dep, shop, os, sys, importlib.metadata as m
print(dep.NAME, shop.NAME, sys.prefix == os.environ["VIRTUAL_ENV"] != sys.base_prefix)
print([(each.metadata["Name"], each.version, list(each.entry_points)[0].value) for each in m.distributions()])`,
      ...PROJECT,
    };
    const code = await deploy(node, files, PACKAGES);
    const { error, stdout, stderr } = await node.run(code);
    const lines = [
      'dep shop True',
      "[('My.Shop', '1.2', 'shop:Cli.main')]",
      'tool dep shop',
      'tool dep shop',
      'script',
    ];
    assert.deepEqual([error, stdout, stderr], [null, `${lines.join('\n')}\n`, '']);
    assert.equal((await node.run({ ...code, command: 'shop' })).stdout, 'script\n');
  });

const isolation = NO_SANDBOX ? {} : sandboxed();

test('a handler and its child processes get the virtual environment only from revision 3', async () => {
  await using node = await functionBench({ isolation });
  const files = {
    'app.py': `import dep, os, subprocess, sys
def handler(event):
    child = subprocess.run([sys.executable, "-c", "import dep, shop"], env={}, capture_output=True)
    return ["VIRTUAL_ENV" in os.environ, "PYTHONPATH" in os.environ, child.returncode]`,
    ...PROJECT,
  };
  const handler = { runtime: 'python', file: 'app.py', name: 'handler' } as const;
  const valueAt = async (revision: number) =>
    (await node.run(await deploy(node, files, PACKAGES, revision, handler))).result?.value;
  assert.deepEqual(
    [await valueAt(2), await valueAt(3)],
    [{ json: '[false,true,1]' }, { json: '[true,false,0]' }],
  );
});

test("only a function without dependencies of its own sees the node's packages", async () => {
  await using node = await functionBench({ isolation });
  const files = { 'run.sh': 'python -c "import shop, site; print(len(set(site.PREFIXES)))"', ...PROJECT };
  const onlySdk = {
    ...PACKAGES,
    'site-packages/fsched-node-packages.pth':
      'import site; any(map(site.addsitedir, site.getsitepackages()))\n',
  };
  const outputs = [];
  for (const packages of [null, onlySdk, PACKAGES]) {
    const { stdout, stderr } = await node.run(await deploy(node, files, packages));
    outputs.push(stdout + stderr);
  }
  assert.deepEqual(outputs, ['2\n', '2\n', '1\n']);
});

test('a bootstrap starts the Python of its virtual environment', async () => {
  await using node = await functionBench({ isolation });
  const handler = { runtime: 'provided', file: 'bootstrap', name: 'x' } as const;
  const files = { bootstrap: '#!/bin/sh\npython3 -c "import dep; print(dep.NAME)"' };
  assert.equal((await node.run(await deploy(node, files, PACKAGES, 3, handler))).stdout, 'dep\n');
});
