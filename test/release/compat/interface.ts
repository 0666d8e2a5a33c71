/** Lists the public interface of a built tree, one item per line, so that versions can be compared as sets. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DaemonProcess } from '../../support/daemon-process.ts';

// biome-ignore lint/suspicious/noExplicitAny: OpenAPI documents of several versions
type Json = any;

/** Paths of all fields of a schema, with their types and enumerated values. */
function* fields(document: Json, schema: Json, path: string): Generator<string> {
  if (schema?.$ref) {
    yield* fields(document, document.components.schemas[schema.$ref.split('/').at(-1)], path);
    return;
  }
  if (!schema) return;
  const values = schema.enum ?? (schema.const === undefined ? [] : [schema.const]);
  for (const value of values) yield `${path}=${value}`;
  const variants = schema.anyOf ?? schema.oneOf ?? schema.allOf ?? [];
  for (const variant of variants) yield* fields(document, variant, path);
  if (variants.length === 0) {
    for (const type of [schema.type ?? (values.length > 0 ? typeof values[0] : 'any')].flat())
      if (type !== 'null') yield `${path}:${type === 'integer' ? 'number' : type}`;
  }
  yield* fields(document, schema.items, `${path}[]`);
  for (const [key, field] of Object.entries(schema.properties ?? {}))
    yield* fields(document, field, `${path}.${key}`);
}

function* routes(document: Json): Generator<string> {
  for (const [path, methods] of Object.entries<Json>(document.paths)) {
    for (const [method, { parameters = [], requestBody, responses }] of Object.entries<Json>(methods)) {
      const route = `${method.toUpperCase()} ${path}`;
      yield route;
      for (const each of parameters) yield* fields(document, each.schema, `${route} ${each.in}.${each.name}`);
      const successes = Object.entries<Json>(responses).filter(([status]) => status < '300');
      for (const [part, body] of [['body', requestBody], ...successes]) {
        for (const { schema } of Object.values<Json>(body?.content ?? {}))
          yield* fields(document, schema, `${route} ${part}`);
      }
    }
  }
}

/**
 * Matches the paths of lists that may or may not be empty at a given moment. Their items are not part of the recorded
 * interface.
 */
const TRANSIENT = /\.(runs|instances|troubles|troubleCodes|problems|reasons)$/;

/** Paths of all keys of a value that has no published schema. */
function* keys(value: unknown, path: string): Generator<string> {
  yield path;
  if (typeof value !== 'object' || value === null) return;
  if (Array.isArray(value) && TRANSIENT.test(path)) return;
  for (const [key, part] of Object.entries(value))
    yield* keys(part, Array.isArray(value) ? `${path}[]` : `${path}.${key}`);
}

type Cli = (...args: string[]) => string;

function* commands(helpOf: Cli, words: readonly string[] = []): Generator<string> {
  const help = helpOf(...words);
  const command = ['fsched', ...words].join(' ');
  yield command;
  for (const [, flags = ''] of help.matchAll(/^ {2}((?:-\w, )?--[\w-]+)/gm))
    for (const flag of flags.split(', ')) yield `${command} ${flag}`;
  if (!/^Usage:.*\[command\]/.test(help)) return;
  for (const section of help.split('\n\n').filter((text) => !/^(Usage|Arguments|Example|Exit)/.test(text))) {
    for (const [, name = ''] of section.matchAll(/^ {2}([a-z][\w-]*)/gm))
      if (name !== 'help' && name !== 'fsched') yield* commands(helpOf, [...words, name]);
  }
}

/**
 * Returns a function that gives a command's help. If the tree exports its CLI program, the function uses that export
 * instead of starting one process per command.
 */
async function helpReader(tree: string, cli: Cli): Promise<Cli> {
  const file = join(tree, 'cli/program.ts');
  if (!existsSync(file)) return (...words) => cli(...words, '--help');
  const program = await (await import(file)).makeProgram({});
  const child = (parent: Json, word: string): Json =>
    parent.commands.find((each: Json) => each.name() === word);
  return (...words) => words.reduce<Json>(child, program).helpInformation();
}

function* metrics(text: string): Generator<string> {
  for (const [, name, type] of text.matchAll(/^# TYPE (\w+) (\w+)/gm)) yield `metric ${name} ${type}`;
  for (const [, name, labels = ''] of text.matchAll(/^(fsched_\w+)\{(.*)\}/gm))
    for (const [, label] of labels.matchAll(/(\w+)="/g)) yield `metric ${name}{${label}}`;
}

function* clientExports(tree: string): Generator<string> {
  for (const file of ['index', 'api'].map((name) => join(tree, `client/${name}.ts`)).filter(existsSync)) {
    const source = readFileSync(file, 'utf8');
    for (const [, name] of source.matchAll(/^export \w+ (\w+)/gm)) yield `client ${name}`;
    // In a list of re-exports, the exported name is the last word of each item.
    for (const [, list = ''] of source.matchAll(/^export (?:type )?\{([^}]*)\}/gm))
      for (const [, name] of list.matchAll(/(\w+)\s*(?:,|$)/g)) yield `client ${name}`;
  }
}

/**
 * Returns the lines that describe the public interface of `tree`.
 * @param node a running master of the same tree
 */
export async function listInterface(tree: string, node: DaemonProcess): Promise<string[]> {
  const cli: Cli = (...args) =>
    execFileSync(process.execPath, [node.bundle, ...args], { encoding: 'utf8', env: node.environment });
  const options = ['daemon/config/options.ts', 'config/options.ts', 'config-options.ts'].map((name) =>
    join(tree, 'node', name),
  );
  const { NODE_OPTIONS } = await import(options.find(existsSync) ?? '');
  const items = [
    ...routes((await node.get('/openapi.json')).json),
    ...metrics(await (await node.fetch('/metrics')).text()),
    ...keys(JSON.parse(cli('inspect', node.meshTarget, '--data-dir', node.dataDir, '--json')), 'inspect'),
    ...commands(await helpReader(tree, cli)),
    ...NODE_OPTIONS.flatMap(({ key, variable }: Json) => [`config ${key}`, `variable ${variable}`]),
    ...clientExports(tree),
  ];
  return [...new Set(items)].sort();
}
