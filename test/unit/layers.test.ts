import assert from 'node:assert/strict';
import { globSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CONNECTORS, connectingImportsOf, whyUnlisted } from '../connections.ts';
import { importsOf, readSources } from '../import-graph.ts';
import { ORDER, RESTRICTIONS, whyForbidden } from '../layers.ts';
import { ROOT } from '../suites.ts';

const foldersOf = (parent: string) =>
  readdirSync(join(ROOT, parent), { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? entry.name : [],
  );

test('every folder has a place in the order, and every restriction names existing files', () => {
  for (const [parent, folders] of Object.entries(ORDER))
    if (parent !== '') assert.deepEqual(folders.toSorted(), foldersOf(parent).sort());
  const patterns = RESTRICTIONS.flatMap((each) => [...each.in, ...each.forbid]).map((each) =>
    each.replace(/^!/, ''),
  );
  const unused = patterns.filter(
    (each) => !/^(node:|\*)/.test(each) && globSync(each, { cwd: ROOT }).length === 0,
  );
  assert.deepEqual(unused, []);
});

test("each layer's README names all of its folders", () => {
  for (const layer of foldersOf('node')) {
    const text = readFileSync(join(ROOT, 'node', layer, 'README.md'), 'utf8');
    assert.deepEqual(
      foldersOf(`node/${layer}`).filter((name) => !text.includes(`\`${name}/\``)),
      [],
      layer,
    );
  }
});

test('an import may point down, but not up or against a restriction', () => {
  for (const [file, target, isAllowed] of [
    ['node/calls/host/a.ts', 'node/worker/b.ts', true],
    ['node/worker/a.ts', 'node/calls/host/b.ts', false],
    ['node/llc/classes/a.ts', 'node/llc/partitions/b.ts', false],
    ['node/llc/classes/a.ts', 'node/llc/masks.ts', true],
    ['protocols/wire/a.ts', 'node/base/lib/b.ts', false],
    ['cli/a.ts', 'test/support/b.ts', false],
    ['predictor/a.ts', 'protocols/wire/b.ts', false],
    ['node/worker/a.ts', 'node/cluster/state/b.ts', false],
    ['node/cluster/consensus/a.ts', 'node:fs', false],
    ['node/cluster/state/apply/a.ts', 'node:fs/promises', false],
    ['node/cluster/consensus/driver.ts', 'node:fs', true],
    ['node/master/scheduler/a.ts', 'node:crypto', false],
    ['node/master/scheduler/a.ts', 'node/master/names.ts', false],
    ['node/master/scheduler/a.ts', 'node/llc/masks.ts', true],
    ['client/a.ts', 'site/b.ts', false],
    ['client/a.ts', 'node:fs', false],
    ['cli/a.ts', 'node/api/rest/schemas/b.ts', false],
    ['protocols/schema/a.ts', 'protocols/wire/b.ts', false],
    ['node/daemon/doctor/a.ts', 'node/daemon/b.ts', false],
    ['node/daemon/config/a.ts', 'node/calls/host/b.ts', false],
    ['node/api/rest/a.ts', 'node/cluster/state/b.ts', true],
    ['node/api/rest/a.ts', 'node/cluster/consensus/b.ts', false],
    ['node/api/ui/a.ts', 'node:fs', false],
    ['node/api/ui/shared/a.ts', 'node/api/ui/b.ts', false],
    ['node/master/inputs/submission.ts', 'node/calls/host/b.ts', false],
    ['node/calls/http/a.ts', 'node/cluster/state/b.ts', false],
    ['node/cluster/mesh/a.ts', 'node/llc/b.ts', false],
    ['node/cluster/mesh/a.ts', 'node/cluster/state/b.ts', false],
    ['node/base/os/a.ts', 'predictor/b.ts', false],
    ['node/base/lib/a.ts', 'node:fs', false],
  ] as const)
    assert.equal(whyForbidden(file, target) === null, isAllowed, `${file} -> ${target}`);
});

test('imports are found in every form', () => {
  const lines = [
    "import type { A } from '../a.ts';",
    "import b, {\n  type B,\n} from './b.ts';",
    "export * from 'c';",
    "import 'd';",
    "const e = await import(\n  'node:e'\n);",
    "export const text = `from 'f'`;",
    "import {\n  g, // It's a comment; x = 1.\n} from 'g';",
    'await import(`h`);',
  ];
  assert.deepEqual(
    importsOf('x/y/z.ts', lines.join('\n')).map(({ target, isTypeOnly }) => `${target} ${isTypeOnly}`),
    ['x/a.ts true', 'x/y/b.ts false', 'c false', 'd false', 'node:e false', 'g false', 'h false'],
  );
});

test('a file of the daemon that can open a connection must be listed', () => {
  const isRefused = (text: string, file = 'node/master/new.ts') => whyUnlisted(file, text) !== null;
  for (const text of [
    "import { connect, isIP } from 'node:net';",
    "import {\n  type Server,\n  request as send,\n} from 'node:https';",
    "import net from 'node:net';",
    "import * as tls from 'node:tls';",
    "export { createSocket } from 'node:dgram';",
    "const { spawn } = await import('node:child_process');",
    "import { connect } from 'amqplib';",
    "import Redis from 'a-new-library';",
    "import { createRemoteJWKSet } from 'jose';",
    "import { tunnelThrough } from '../base/net/upstream-proxy.ts';",
  ])
    assert.equal(isRefused(text), true, text);
  for (const text of [
    "import { isIP, type Socket } from 'node:net';",
    "import type { Channel } from 'amqplib';",
    "import { readFile } from 'node:fs/promises';",
    "import { sendRequest } from '../base/net/http-client.ts';",
  ])
    assert.equal(isRefused(text), false, text);
  assert.equal(isRefused("import { request } from 'node:http';", 'node/base/net/http-client.ts'), false);
});

test('each listed file can open a connection', () => {
  for (const pattern of Object.values(CONNECTORS).flat()) {
    const sources = readSources(pattern);
    assert.ok(sources.size > 0, pattern);
    for (const [file, text] of sources) assert.notDeepEqual(connectingImportsOf(file, text), [], file);
  }
});
