/** Projects with packages from the machine's registries, deployed and called through the command line. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RUN_AS, TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';

const json = JSON.stringify;

const NEST = {
  'package.json': json({
    dependencies: { '@nestjs/common': '^11', '@nestjs/core': '^11', 'reflect-metadata': '^0.2', rxjs: '^7' },
    devDependencies: { '@tsconfig/node18': '^18' },
  }),
  'tsconfig.json': json({
    extends: '@tsconfig/node18/tsconfig.json',
    compilerOptions: { experimentalDecorators: true, emitDecoratorMetadata: true, baseUrl: '.' },
  }),
  'src/names.ts': `import { Injectable } from '@nestjs/common';
    @Injectable() export class Names { first() { return 'Ada'; } }`,
  'src/greeter.ts': `import { Injectable } from '@nestjs/common';
    import { Names } from 'src/names';
    @Injectable() export class Greeter {
      constructor(private readonly names: Names) {}
      greet() { return 'Hello ' + this.names.first(); }
    }`,
  'src/main.ts': `import { Module } from '@nestjs/common';
    import { NestFactory } from '@nestjs/core';
    import { Handler } from 'aws-lambda';
    import { Greeter } from './greeter';
    import { Names } from './names';
    @Module({ providers: [Greeter, Names] }) class App {}
    export const handler: Handler = async () => (await NestFactory.createApplicationContext(App)).get(Greeter).greet();`,
};

const CASES: Record<string, { files: Record<string, string>; value: unknown; warning?: RegExp }> = {
  nest: { files: NEST, value: 'Hello Ada' },
  'pnpm-workspace': {
    files: {
      'pnpm-workspace.yaml': 'packages: [p/*]',
      'package.json': '{}',
      'p/api/package.json': json({ name: 'api', dependencies: { lib: 'workspace:*' } }),
      'p/api/index.mjs': 'import { second } from "lib"; export const handler = () => second;',
      'p/lib/package.json': json({ name: 'lib', main: 'main.ts', dependencies: { ms: '2.0.0' } }),
      'p/lib/main.ts': 'import ms from "ms"; export const second: number = ms("1s");',
    },
    value: 1000,
  },
  'stale-lock': {
    files: {
      'package.json': json({ dependencies: { ms: '2.1.3' } }),
      'package-lock.json': json({
        lockfileVersion: 3,
        packages: { 'node_modules/ms': { version: '2.0.0' } },
      }),
      'index.js': 'exports.handler = () => require("ms/package.json").version;',
    },
    value: '2.1.3',
    warning: /warning: package-lock\.json .*ms@2\.1\.3/,
  },
  'node-sdk': {
    files: {
      'index.mjs':
        'import { STSClient } from "@aws-sdk/client-sts"; export const handler = () => STSClient.name;',
    },
    value: 'STSClient',
    warning: /warning: .*@aws-sdk\/client-sts/,
  },
  'python-sdk': {
    files: {
      'requirements.txt': 'six==1.15.0',
      'app.py':
        'import boto3, six\ndef handler(event: dict, context: object) -> list: return [boto3.__name__, six.__version__]',
    },
    value: ['boto3', '1.15.0'],
    warning: /warning: .*boto3/,
  },
  'python-only-sdk': {
    files: {
      'app.py':
        'import botocore\ndef handler(event: dict, context: object) -> str: return botocore.__file__.split("/")[-3]',
    },
    value: 'site-packages',
    warning: /warning: .*botocore/,
  },
};

test('projects with real dependencies are built and run', {
  skip: RUN_AS.length > 0 && 'builds do not run as root',
}, async (t) => {
  await using cluster = await TestCluster.of(1);
  const node = await cluster.master();
  for (const [name, { files, value, warning }] of Object.entries(CASES))
    await t.test(name, async () => {
      using user = new FunctionUser(node);
      user.write(files);
      const { exitCode, stderr } = await user.run('deploy', '.', '--name', name);
      assert.equal(exitCode, 0, stderr);
      if (warning !== undefined) assert.match(stderr, warning);
      assert.deepEqual(JSON.parse(await user.ok('invoke', name, '{}')), value);
    });
});
