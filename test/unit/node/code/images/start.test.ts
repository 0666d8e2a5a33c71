import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  argumentVector,
  chooseMode,
  choosePort,
  homeOfImage,
  searchPathOf,
  variablesOfImage,
} from '../../../../../node/code/images/start.ts';
import { canRun } from '../../../../../node/master/scheduler/filters/platform.ts';
import type { FunctionConfig } from '../../../../../protocols/schema/function-config.ts';
import type { ImageVariant } from '../../../../../protocols/schema/oci-image.ts';
import { imageVariant } from '../../../../support/builders/images.ts';
import { NO_RULES } from '../../../../support/no-rules.ts';

const variant = (fields: Partial<ImageVariant> = {}): ImageVariant =>
  imageVariant({ architecture: 'arm64', entrypoint: ['start'], command: ['app'], ...fields });

test('an image that exposes a port runs as a server, unless a setting selects another mode', () => {
  const modeOf = (ports: number[], config: FunctionConfig = {}) => {
    const mode = chooseMode(variant({ ports }), config);
    return mode.ok && mode.value;
  };
  assert.deepEqual([modeOf([80]), modeOf([])], ['server', 'lambda']);
  assert.deepEqual([modeOf([], { port: 80 }), modeOf([80], { handler: 'a.b' })], ['server', 'lambda']);
  assert.deepEqual(
    [modeOf([80], { args: '' }), modeOf([80], { image_mode: 'program' })],
    ['program', 'program'],
  );
  const clashes: FunctionConfig[] = [
    { image_mode: 'server', args: 'x' },
    { serve: 'x', handler: 'a.b' },
    { runtime: 'python3' },
  ];
  for (const config of clashes) assert.equal(modeOf([], config), false);
});

test("an image's port is its PORT variable if that port is exposed, or else the likeliest HTTP port", () => {
  const portOf = (ports: number[], ...environment: string[]) => choosePort(variant({ ports, environment }));
  assert.deepEqual(
    [
      portOf([22, 80, 443]),
      portOf([80, 9000], 'PORT=9000'),
      portOf([5000, 6000], 'PORT=1'),
      portOf([], 'PORT=7'),
      portOf([]),
    ],
    [80, 9000, 5000, 7, undefined],
  );
});

test("a function's arguments replace an image's CMD, and its command also replaces ENTRYPOINT", () => {
  assert.deepEqual(argumentVector(variant(), {}), ['start', 'app']);
  assert.deepEqual(argumentVector(variant({ entrypoint: [''] }), {}), ['app']);
  assert.deepEqual(argumentVector(variant(), { args: [] }), ['start']);
  assert.deepEqual(argumentVector(variant(), { command: ['other'] }), ['other']);
  assert.deepEqual(argumentVector(variant(), { serve: 'a b' }), ['/bin/sh', '-c', 'a b']);
});

test("an image cannot set fsched's own environment variables", () => {
  const environment = ['PATH=/x', 'A=b=c', 'FSCHED_RUN_ID=other', 'BARE'];
  assert.deepEqual(variablesOfImage(variant({ environment })), { PATH: '/x', A: 'b=c' });
});

test('an image runs only on a node that has a sandbox and a matching architecture', () => {
  const deployment = { handler: null, dependencies: null, image: { sha256: '', variants: [variant()] } };
  const nodes = [{ imageArchitecture: 'arm64' }, { imageArchitecture: 'amd64' }, {}];
  assert.deepEqual(
    nodes.map((node) => canRun({ deployment }, node, NO_RULES)),
    [true, false, false],
  );
});

test("an image's home is its HOME, or that of its USER, as in Docker", () => {
  const passwd = 'root:x:0:0::/root:/bin/sh\napp:x:1000:1000::/home/app:/bin/sh\nodd:x:7:7::relative:\n';
  const homeOf = (changes: Partial<ImageVariant>) => homeOfImage(variant(changes), passwd);
  const users = [undefined, 'app', '1000:0', 'app:app', '1001', 'odd'];
  assert.deepEqual(
    users.map((user) => homeOf(user === undefined ? {} : { user })),
    ['/root', '/home/app', '/home/app', '/home/app', '/', '/'],
  );
  assert.equal(homeOf({ user: 'app', environment: ['HOME=/data'] }), '/data');
});

test("an image's PORT counts only if it is a port, and a function's PATH replaces the image's", () => {
  const ports = ['0', '1', '1.5', '65535', '65536'].map((port) =>
    choosePort(variant({ environment: [`PORT=${port}`] })),
  );
  assert.deepEqual(ports, [undefined, 1, undefined, 65_535, undefined]);
  const image = variant({ environment: ['PATH=/image'] });
  const other = { name: 'A', value: '/a' };
  const own = { name: 'PATH', value: '/own' };
  assert.deepEqual([searchPathOf(image, [other]), searchPathOf(image, [other, own])], ['/image', '/own']);
});
