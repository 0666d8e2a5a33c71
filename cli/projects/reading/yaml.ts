/** Parses a project file within fixed limits. CloudFormation's short tags, such as `!Ref`, become their long forms. */
import * as YAML from 'yaml';
import { parseJson, readText } from '../../../protocols/input/text.ts';
import { type Data, isList, isMapping, type Mapping, ProjectError, Spelling } from './document.ts';

/**
 * Limits on a project file. The size limit is CloudFormation's own. Depth and values are counted after aliases are
 * expanded.
 */
export const YAML_LIMITS = { bytes: 1024 ** 2, depth: 64, values: 100_000 } as const;

/** SAM reads YAML 1.1, where `on` is a boolean and `12:30` a number. The Serverless Framework reads 1.2. */
export type YamlVersion = '1.1' | '1.2';

/** Is told the place of a key that appears twice. The later value counts, as it does for SAM and CloudFormation. */
type OnDuplicate = (place: string, key: string) => void;

/** Without `onDuplicate`, a key that appears twice is refused. */
export function parseYaml(
  bytes: Uint8Array,
  file: string,
  version: YamlVersion,
  onDuplicate?: OnDuplicate,
): Data {
  if (bytes.length > YAML_LIMITS.bytes) throw new ProjectError(`${file} is larger than 1 MiB`);
  const text = readText(bytes);
  if (!text.ok) throw new ProjectError(`${file} ${text.error}`);
  const source = text.value.replace(/\r\n?/g, '\n');
  const first = compose(source, file);
  const { documents, error, placeOf } = withIndentedFlow(first, file) ?? first;
  // YAML would read a comment in JSON as a part of the next key or value.
  if (file.endsWith('.json') && (error || /\/[/*]/.test(source.replace(/"(?:[^"\\\n]|\\.)*"|#.*/g, '')))) {
    const json = parseJson(source);
    if (!json.ok) throw new ProjectError(`${file} ${json.error}`);
  }
  if (error)
    throw new ProjectError(`${placeOf(error.pos[0])} is not valid YAML: ${error.message}${hintFor(source)}`);
  const [document, second] = documents.filter(({ contents }) => !isEmpty(contents));
  if (document === undefined) throw new ProjectError(`${file} is empty`);
  if (second !== undefined)
    throw new ProjectError(`${placeOf(second.range[0])} starts a second YAML document; keep only one`);
  return new Converter(version, placeOf, onDuplicate).convert(document.contents, 0);
}

function compose(source: string, file: string) {
  const lines = new YAML.LineCounter();
  const placeOf = (offset: number): string => `${file} line ${lines.linePos(offset).line}`;
  // Disable the library's check for duplicate keys, because it takes quadratic time.
  const composer = new YAML.Composer({ schema: 'failsafe', uniqueKeys: false });
  const documents = [...composer.compose(tokensOf(source, file, lines))];
  return { source, documents, error: documents.flatMap(({ errors }) => errors)[0], placeOf };
}

/**
 * The parsers of SAM and the Serverless Framework ignore indentation between brackets, and the library does not. This
 * indents each line that it objects to, and returns undefined if the result is not valid either.
 */
function withIndentedFlow(first: ReturnType<typeof compose>, file: string): typeof first | undefined {
  let parsed = first;
  for (let budget = YAML_LIMITS.bytes; parsed.error !== undefined; budget -= parsed.source.length) {
    const { source, error } = parsed;
    // biome-ignore lint/plugin: The message is the YAML library's.
    if (budget <= 0 || error.code !== 'BAD_INDENT' || !error.message.startsWith('Flow')) return undefined;
    const start = source.lastIndexOf('\n', error.pos[0]) + 1;
    parsed = compose(source.slice(0, start) + ' '.repeat(2 * YAML_LIMITS.depth) + source.slice(start), file);
  }
  return parsed;
}

/** Returns a hint about common causes of a syntax error that the parser's message does not mention. */
function hintFor(source: string): string {
  if (/^```/m.test(source)) return '; remove the Markdown fence';
  return source.includes('\u00a0') ? '; replace non-breaking spaces with ordinary ones' : '';
}

const isEmpty = (node: YAML.ParsedNode | null): boolean =>
  !node || (YAML.isScalar(node) && node.source === '');

/** Yields the parser's tokens. It enforces the limits early, before the recursive composer sees the document. */
function* tokensOf(source: string, file: string, lines: YAML.LineCounter): Generator<YAML.CST.Token> {
  const parser = new YAML.Parser(lines.addNewLine);
  lines.addNewLine(0);
  let values = 0;
  for (const lexeme of new YAML.Lexer().lex(source)) {
    yield* parser.next(lexeme);
    if (parser.stack.length > YAML_LIMITS.depth + 2)
      throw new ProjectError(`${file} is nested more than ${YAML_LIMITS.depth} levels deep`);
    if (/^[,:-]$/.test(lexeme) && ++values > YAML_LIMITS.values)
      throw new ProjectError(`${file} has more than ${YAML_LIMITS.values} values`);
  }
  yield* parser.end();
}

class Converter {
  readonly #version: YamlVersion;
  readonly #placeOf: (offset: number) => string;
  readonly #onDuplicate: OnDuplicate | undefined;
  /** Each anchor's value, with the number of values in it and its own depth. */
  readonly #anchors = new Map<string, { data: Data; values: number; height: number }>();
  #values = 0;
  #deepest = 0;

  constructor(
    version: YamlVersion,
    placeOf: (offset: number) => string,
    onDuplicate: OnDuplicate | undefined,
  ) {
    this.#onDuplicate = onDuplicate;
    this.#version = version;
    this.#placeOf = placeOf;
  }

  convert(node: YAML.ParsedNode | null, depth: number): Data {
    if (node === null) return null;
    if (YAML.isAlias(node)) {
      const anchor = this.#anchors.get(node.source);
      if (!anchor) return this.#refuse(node, `*${node.source} refers to no earlier, complete anchor`);
      this.#count(node, anchor.values, depth + anchor.height);
      return anchor.data;
    }
    const valuesBefore = this.#values;
    const deepestBefore = this.#deepest;
    this.#deepest = 0;
    this.#count(node, 1, depth);
    const data = this.#tagged(node, this.#untagged(node, depth));
    if (node.anchor)
      this.#anchors.set(node.anchor, {
        data,
        values: this.#values - valuesBefore,
        height: this.#deepest - depth,
      });
    this.#deepest = Math.max(this.#deepest, deepestBefore);
    return data;
  }

  #count(node: YAML.ParsedNode, values: number, depth: number): void {
    this.#values += values;
    this.#deepest = Math.max(this.#deepest, depth);
    if (this.#values > YAML_LIMITS.values)
      this.#refuse(node, `the file expands to more than ${YAML_LIMITS.values} values`);
    if (depth > YAML_LIMITS.depth)
      this.#refuse(node, `it is nested more than ${YAML_LIMITS.depth} levels deep`);
  }

  #untagged(node: Exclude<YAML.ParsedNode, YAML.Alias>, depth: number): Data {
    if (YAML.isSeq(node)) return node.items.map((item) => this.convert(item, depth + 1));
    if (YAML.isMap(node)) return this.#mapping(node as YAML.YAMLMap.Parsed, depth);
    const isTyped = node.tag ? /:(?:int|float|bool|null)$/.test(node.tag) : node.type === 'PLAIN';
    return isTyped ? plainValue(node.source, this.#version, this.#placeOf(node.range[0])) : node.source;
  }

  #mapping(node: YAML.YAMLMap.Parsed, depth: number): Mapping {
    const own = new Map<string, Data>();
    const merged: Mapping[] = [];
    for (const { key, value } of node.items) {
      if (!YAML.isScalar(key))
        return this.#refuse(key ?? node, 'a key must be text; quote values that start with {');
      if (key.source.includes('\u00a0')) this.#refuse(key, 'replace non-breaking spaces with ordinary ones');
      const data = this.convert(value, depth + 1);
      if (key.source === '<<' && key.type === 'PLAIN') {
        for (const each of isList(data) ? data : [data])
          merged.unshift(isMapping(each) ? each : this.#refuse(key, '<< merges only mappings'));
        continue;
      }
      if (own.has(key.source)) {
        if (!this.#onDuplicate) this.#refuse(key, `the key ${key.source} appears twice; remove one`);
        this.#onDuplicate(this.#placeOf(key.range[0]), key.source);
      }
      own.set(key.source, data);
    }
    return Object.fromEntries([...merged.flatMap((each) => Object.entries(each)), ...own]);
  }

  #tagged(node: YAML.ParsedNode, data: Data): Data {
    if (!node.tag || /^!$|^tag:yaml.org,2002:(?:str|int|float|bool|null|map|seq)$/.test(node.tag))
      return data;
    const [, name] =
      /^!([A-Z]\w*)$/.exec(node.tag) ?? this.#refuse(node, `the tag ${node.tag} is not supported`);
    return { [name === 'Ref' || name === 'Condition' ? name : `Fn::${name}`]: data };
  }

  #refuse(node: YAML.ParsedNode, problem: string): never {
    throw new ProjectError(`${this.#placeOf(node.range[0])}: ${problem}`);
  }
}

function plainValue(written: string, version: YamlVersion, place: string): Data {
  if (/^(?:|~|null|Null|NULL)$/.test(written)) return null;
  if (/^(?:true|True|TRUE|false|False|FALSE)$/.test(written)) return /^t/i.test(written);
  if (/^[-+]?(?:0|[1-9]\d*)(?:\.\d+)?$/.test(written))
    return String(Number(written)) === written
      ? Number(written)
      : new Spelling(written, Number(written), null);
  const ambiguous = (value: number | boolean): Spelling => new Spelling(written, value, place);
  if (/^0x[\da-fA-F]+$/.test(written)) return ambiguous(Number(written));
  if (version === '1.2') return /^0(?:\d+|o[0-7]+)$/.test(written) ? ambiguous(Number(written)) : written;
  if (/^(?:yes|Yes|YES|on|On|ON)$/.test(written)) return ambiguous(true);
  if (/^(?:no|No|NO|off|Off|OFF)$/.test(written)) return ambiguous(false);
  if (/^0[0-7]+$/.test(written)) return ambiguous(Number.parseInt(written, 8));
  if (/^[1-9][\d_]*$/.test(written)) return ambiguous(Number(written.replaceAll('_', '')));
  if (/^[1-9]\d*(?::[0-5]?\d)+$/.test(written))
    return ambiguous(written.split(':').reduce((sum, part) => sum * 60 + Number(part), 0));
  return written;
}
