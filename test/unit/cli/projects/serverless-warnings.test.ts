// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of .env files look like templates
import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { warningsIn } from '../../../../cli/projects/deploy/plan-view.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { loadService } from './on-disk.ts';
import { serverless, warningsOf } from './read.ts';

const namesIn = (warnings: string) => warnings.match(/(?<=^\S+ \().*?(?=\):)/gm) ?? [];

async function patternWarnings(rest: string, lines: string[] = []): Promise<string> {
  const paths = 'a/app.py a/private/key a/templates/mail/x.html a/layer/own.py shared/s.py'.split(' ');
  using directory = scratch({
    ...Object.fromEntries(paths.map((path) => [path, ''])),
    'a/serverless.yml': serverless(lines, [], rest),
  });
  symlinkSync('.', join(directory.path, 'a/loop'));
  symlinkSync('../shared', join(directory.path, 'a/linked'));
  return warningsIn((await loadService(join(directory.path, 'a'))).findings).join('\n');
}

test('each package pattern that matches no file is named', async () => {
  for (const [settings, expected] of [
    ["patterns: ['!private/']", ['!private/']],
    ["patterns: ['!**', app.py, templates]", ['templates']],
    ["patterns: ['!private', './templates/**', '**/*.html', '../shared/*.py', linked/s.py]", []],
    ["patterns: ['**/*.none', '*.html', ../shared]", ['**/*.none', '*.html', '../shared']],
    ["exclude: [private, 'templates/**'], include: [none]", ['private', 'none']],
  ] as const)
    assert.deepEqual(namesIn(await patternWarnings(`package: {${settings}}`)), expected);
  const both = "package: {patterns: ['!private/', none]}";
  assert.match(await patternWarnings(both), /excludes.*"!private\/\*\*"\n.*adds nothing$/);
  assert.deepEqual(namesIn(await patternWarnings(`${both}\nplugins: [serverless-esbuild]`)), ['none']);
  const own = ['package: {individually: true, patterns: [own.py]}', 'layers: [Ref: ALambdaLayer]'];
  const layer = 'layers: {a: {path: layer, package: {patterns: [own.py, app.py]}}}';
  assert.deepEqual(namesIn(await patternWarnings(layer, own)), ['app.py', 'own.py']);
});

test('each variable of a .env file that loses text is named, without its value', () => {
  const lossy = ['PW=ab$cd12', "QUOTED='${cd12}'", 'WORD=cd12$SET', 'HASH=ab#cd12', 'ALL=#cd12'];
  const whole = [
    'SET=a # b',
    'A=ab\\$cd',
    'B=a${SET}/$SET$SET',
    'C=${NONE:-a}',
    'D="a#b"',
    'E=a$b$',
    'SHELL=a$b#c',
  ];
  const files = { '.env': [...lossy, ...whole].join('\n'), '.env.live': '' };
  const warnings = (rest: string, stage?: string) =>
    warningsOf(serverless([], [], rest), { files, stage, environment: { SHELL: 'own' } });
  for (const rest of ['useDotenv: true', 'plugins: [serverless-dotenv-plugin]']) {
    assert.deepEqual(namesIn(warnings(rest)), ['HASH', 'ALL', 'PW', 'QUOTED', 'WORD']);
    assert.doesNotMatch(warnings(rest), /cd12/);
  }
  assert.deepEqual(namesIn(warnings('frameworkVersion: 4')), ['HASH', 'ALL']);
  assert.equal(warnings('useDotenv: true', 'live'), '');
});

test("a function's patterns get a warning unless it is packaged individually", () => {
  const warnings = (rest: string) => warningsOf(serverless(["package: {patterns: ['!a/**']}"], [], rest));
  assert.match(warnings(''), /^functions\.fn\.package\.patterns: .*individually: true"$/);
  assert.equal(warnings('package: {individually: true}'), '');
});
