import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { test } from 'node:test';
import picomatch from 'picomatch';
import { findUsers, isProduct, readModules, withUsers } from '../affected.ts';
import { AREAS } from '../areas.ts';
import { importsOf } from '../import-graph.ts';
import { leftOut, matchTests, SHARED_FROM_USERS, type Tree } from '../selection.ts';
import { expand, ROOT, testsOf } from '../suites.ts';

const many = (name: string, text: string) =>
  Array.from({ length: SHARED_FROM_USERS }, (_, index) => [name.replace('N', String(index)), text] as const);
const MODULES = new Map([
  ...Object.entries({
    'node/broker/link.ts': "import '../frames.ts';\nimport '../clock.ts';",
    'node/frames.ts': "import './bytes.ts';",
    'node/master.ts': "import './broker/link.ts';",
    'test/broker.test.ts': "import './server.ts';\nimport './cluster.ts';",
    'test/both.test.ts': "import './cluster.ts';",
  }),
  ...many('node/user-N.ts', "import './clock.ts';"),
  // Users inside the area, and the support of tests, make no module shared.
  ...many('node/broker/part-N.ts', "import '../frames.ts';"),
  ...many('test/support-N.ts', "import './server.ts';"),
  ...many('test/general-N.test.ts', "import './cluster.ts';"),
]);
const TOY_AREAS = {
  broker: { sources: ['node/broker/**'], tests: ['broker', 'both'] },
  time: { sources: ['node/clock.ts'], tests: ['both'] },
};
const RELEASED = { version: '1.0.0', releasedVersion: '1.0.0' };

for (const [title, tree, expected] of [
  ['a module that imports the area', { changed: ['node/master.ts'] }, []],
  ['a source of the area', { changed: ['node/broker/link.ts'] }, ['broker', 'both']],
  ['a new or deleted file of the area', { changed: ['node/broker/x.py'] }, ['broker', 'both']],
  ['a module that the area loads indirectly', { changed: ['node/bytes.ts'] }, ['broker', 'both']],
  ['data that the area and many others may read', { changed: ['node/table.bin'] }, ['broker', 'both']],
  ['a shared module that only one area names', { changed: ['node/clock.ts'] }, ['both']],
  ['a test', { changed: ['test/both.test.ts'] }, ['both']],
  ["a test's own support", { changed: ['test/server.ts'] }, ['broker']],
  ['the support of many general tests', { changed: ['test/cluster.ts'] }, []],
  ['the libraries', { changed: ['package-lock.json'] }, ['broker', 'both']],
  ['the version', { changed: [], version: '1.0.1' }, ['broker', 'both']],
  ['unknown files', { changed: null }, ['broker', 'both']],
] satisfies [string, Partial<Tree>, string[]][])
  test(`a change of ${title} runs ${expected.length} of the tests of areas`, () => {
    const tests = [...MODULES.keys()].filter((file) => file.endsWith('.test.ts'));
    const out = [...leftOut(TOY_AREAS, { ...RELEASED, modules: MODULES, tests, ...tree }).values()].flat();
    assert.deepEqual(
      tests.filter((file) => !out.includes(file) && !file.includes('general')),
      expected.map((name) => `test/${name}.test.ts`),
    );
    assert.ok(!out.some((file) => file.includes('general')));
  });

const modules = readModules();
const long = testsOf(['slow', 'daemons', 'tools']);
const isInArea = (file: string): boolean => Object.values(AREAS).some((area) => matchTests(area)(file));

/** Expands `{a,b}`, so that a stale name cannot hide beside a valid one. */
function alternativesOf(pattern: string): string[] {
  const [group, names] = /\{([^{}]*)\}/.exec(pattern) ?? [];
  return group
    ? (names ?? '').split(',').flatMap((name) => alternativesOf(pattern.replace(group, name)))
    : [pattern];
}

test('each pattern of an area names a source or a long test', () => {
  const files = globSync('{cli,client,examples,node,predictor}/**', { cwd: ROOT });
  for (const area of Object.values(AREAS)) {
    for (const pattern of area.sources.flatMap(alternativesOf))
      assert.ok(
        files.some((file) => picomatch.isMatch(file, pattern)),
        pattern,
      );
    for (const pattern of area.tests.flatMap(alternativesOf))
      assert.ok(long.some(matchTests({ ...area, tests: [pattern] })), pattern);
  }
});

test('each unit test of an area loads a source of that area', () => {
  const usersOf = findUsers([], modules);
  for (const [name, area] of Object.entries(AREAS)) {
    const isNamed = picomatch([...area.sources]);
    const users = withUsers(
      [...modules.keys()].filter((file) => isNamed(file)),
      usersOf,
    );
    const isOwn = matchTests(area);
    const strangers = long.filter((file) => file.startsWith('test/unit/') && isOwn(file) && !users.has(file));
    assert.deepEqual(strangers, [], name);
  }
});

test("each module that imports a library of an area's sources is in an area", () => {
  const forAnyPurpose = ['@libp2p/peer-id', '@multiformats/multiaddr', 'dotenv', 'esbuild', 'p-limit'];
  const isNamed = picomatch(Object.values(AREAS).flatMap(({ sources }) => sources));
  const imports = [...modules]
    .filter(([file]) => isProduct(file))
    .flatMap(([file, text]) => importsOf(file, text).map((each) => ({ file, ...each })))
    .filter(({ target, isTypeOnly }) => !isTypeOnly && !/^node:|\.(tsx?|mjs|json)$/.test(target));
  for (const [library, users] of Map.groupBy(imports, ({ target }) => target)) {
    if (users.length >= SHARED_FROM_USERS || forAnyPurpose.includes(library)) continue;
    const outside = users.map(({ file }) => file).filter((file) => !isNamed(file));
    if (outside.length < users.length) assert.deepEqual(outside, [], library);
  }
});

test('simulations, documented commands and released formats always run', () => {
  const always = expand('{model/**/*,system/**/{documented-commands,stored-*,released-interface}}');
  assert.deepEqual(
    always.filter((file) => isInArea(file) || !long.includes(file)),
    [],
  );
});

test("the master's and the daemon's wiring are in no area of real daemons", () => {
  const changed = ['node/master/master.ts', 'node/daemon/daemon.ts', 'node/cluster/state/state-store.ts'];
  const out = [
    ...leftOut(AREAS, { ...RELEASED, changed, modules, tests: [...testsOf(['quick']), ...long] }).values(),
  ].flat();
  assert.deepEqual(
    expand('system/{cluster,ui}/*').filter((file) => isInArea(file) && !out.includes(file)),
    [],
  );
});
