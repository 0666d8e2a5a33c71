/**
 * Responses are untrusted: the server may be hostile, or an honest node may relay text from a program or a member. No
 * response may move the cursor, hide text, change the writing direction or make the terminal send input.
 */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, describe, test } from 'node:test';
import { printable, printableJson, printableLines } from '../../../../protocols/schema/text.ts';
import { framed } from '../../../support/fake-node.ts';
import { bundle, serving } from './command-fixture.ts';
import { cluster, explanation, health, model, result, run, runEnded, task, taskDetail } from './fixtures.ts';

const ESC = '\u001b';
/**
 * Clears the screen, sets the title, queries the terminal (C1 CSI), reverses the direction, hides text and ends a
 * line.
 */
const ESCAPES = `${ESC}[2J${ESC}]0;owned\u0007\u009b6n\u202eexe\u2066\u200b\u200f\u061c\ufeff\u{e0041}\u007f\r\n\b`;
const HARMFUL_CHARACTERS =
  '\\u0000-\\u0009\\u000b-\\u001f\\u007f-\\u009f\\u061c\\u200b\\u200e\\u200f\\u2028-\\u202e\\u2060-\\u206f\\ufeff\\u{e0000}-\\u{e007f}';
const HARMFUL = new RegExp(`[${HARMFUL_CHARACTERS}]`, 'u');

/** Appends `ESCAPES` to every string in `value`. If `numbers` is set, numbers become such strings too. */
function poison(value: unknown, numbers: boolean): unknown {
  if (typeof value === 'string') return `${value}${ESCAPES}`;
  if (typeof value === 'number') return numbers ? `${value}${ESCAPES}` : value;
  if (Array.isArray(value)) return value.map((part) => poison(part, numbers));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, poison(part, numbers)]));
}

const madeToken = {
  id: '0123456789abcdef',
  kind: 'api',
  name: 'ci',
  state: 'valid',
  scope: 'read',
  role: null,
  uses: null,
  used: null,
  created_at: '2025-01-31T12:00:00.000Z',
  created_by: 'root',
  expires_at: null,
  revoked_at: null,
};
const auditEntry = {
  at: '2025-01-31T12:00:00.000Z',
  who: 'root',
  token_id: 'x',
  node: 'n',
  action: 'DELETE /cluster/workers/:id',
  subject: 'y',
};
const SVG = `<svg>${ESCAPES}</svg>`;
const FACTS: Readonly<Record<string, unknown>> = {
  '/cluster': cluster,
  '/healthz': health,
  '/tasks': { tasks: [{ ...task, name: 'sort' }] },
  '/functions/sort': taskDetail,
  '/predictor/model': model,
  '/predictor/explain': explanation,
  '/cluster/worker/list': { a: cluster.members[0] },
  '/runs': { runs: [run] },
  '/tokens': { tokens: [madeToken], ...madeToken, token: 'fsa_0' },
  '/audit': { entries: [auditEntry] },
  '/submit': { run_id: 'run123', state: 'succeeded', result },
  '/controller/task/run': { result, mode: 'BENCHMARKED' },
};

function factOf(path: string): unknown {
  if (path in FACTS) return FACTS[path];
  if (/^\/tasks\/[^/]+$/.test(path)) return taskDetail;
  if (/^\/runs\/[^/]+$/.test(path)) return run;
  return { message: 'done' };
}

/** Responds to every request with poisoned data. The test sets `numbers` and `refuses`. */
class HostileServer implements AsyncDisposable {
  numbers = false;
  refuses = false;
  readonly #server: Server = createServer((request, response) => {
    request.resume();
    const url = new URL(request.url ?? '', 'http://x');
    if (this.refuses) {
      response.writeHead(409).end(JSON.stringify({ message: `no${ESCAPES}`, code: `CONFLICT${ESCAPES}` }));
    } else if (url.pathname.endsWith('/output')) response.end(framed(`out${ESCAPES}`));
    else if (url.pathname === '/events' && request.headers['last-event-id'] === undefined) {
      response.writeHead(200, { 'content-type': 'text/event-stream' });
      const event = { ...Object(poison(runEnded, this.numbers)), type: runEnded.type };
      response.end(`id: ${poison(1, this.numbers)}\ndata: ${JSON.stringify(event)}\n\n`);
    } else if (url.searchParams.get('format') === 'svg') response.end(SVG);
    else {
      const fact = factOf(url.pathname);
      // The task name and id are not poisoned, so that commands can still look the task up.
      const named = url.pathname === '/tasks' ? { name: 'sort', task_id: 't' } : {};
      const body = poison(fact, this.numbers) as { tasks?: object[] };
      if (body.tasks) body.tasks = body.tasks.map((each) => ({ ...each, ...named }));
      response.end(JSON.stringify(body));
    }
  });

  static async start(): Promise<HostileServer> {
    const server = new HostileServer();
    await new Promise<void>((resolve) => server.#server.listen(0, '127.0.0.1', resolve));
    return server;
  }
  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }
  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

const hostile = await HostileServer.start();
after(() => hostile[Symbol.asyncDispose]());

const COMMANDS = [
  'status',
  'top --once',
  'peers',
  'peers',
  'workers add 192.0.2.1',
  'workers remove alpha',
  'capacity',
  'task list',
  'task show sort',
  'benchmark sort 1000',
  'runs',
  'runs run123',
  'cancel run123',
  'model',
  'model explain sort 1000',
  'model select 1',
  'model train',
  'submit sort',
  'submit sort --wait 5s',
  'run sort 1000',
  'logs 0123abcd',
  'watch run123',
  'events',
  'token list',
  'token create --name ci --scope read',
  'token revoke 0123456789abcdef',
  'audit',
];
const PRINTS_OUTPUT = new Set([
  'submit sort',
  'submit sort --wait 5s',
  'run sort 1000',
  'logs 0123abcd',
  'watch run123',
]);

/** Each row says whether numbers are poisoned, whether every request is refused, and whether --json is used. */
const TRIES = [
  [false, false, false],
  [false, false, true],
  [true, false, false],
  [false, true, false],
] as const;

const lines = (text: string) => text.replaceAll('\n', ' ');

describe('a hostile server', () => {
  for (const command of COMMANDS) {
    test(`a hostile server cannot emit control characters through fsched ${command}`, async () => {
      for (const [numbers, refuses, json] of TRIES) {
        Object.assign(hostile, { numbers, refuses });
        const args = [...command.split(' '), '--api', hostile.url, ...(json ? ['--json'] : [])];
        const { stdout, stderr } = await bundle.run(args, { FSCHED_DEBUG: numbers ? '1' : '' });
        const what = `${args.join(' ')}: ${JSON.stringify(stdout)} ${JSON.stringify(stderr)}`;
        // A program's output, including its standard error, is written to a pipe unchanged.
        if (!PRINTS_OUTPUT.has(command) || refuses) {
          assert.doesNotMatch(lines(stdout), HARMFUL, what);
          assert.doesNotMatch(lines(stderr), HARMFUL, what);
        }
        assert.notEqual(stdout + stderr, '', what);
      }
    });
  }

  test('--json preserves the JSON of a hostile server exactly', async () => {
    Object.assign(hostile, { numbers: false, refuses: false });
    const { stdout } = await bundle.run(['model', '--json', '--api', hostile.url]);
    assert.deepEqual(JSON.parse(stdout), poison(model, false));
  });

  test('a hostile server cannot keep the CLI reading an endless response', async () => {
    await using endless = await serving((_request, response) => {
      const piece = Buffer.alloc(1024 ** 2, 0x20);
      const more = (error?: Error | null): void => {
        if (!error) response.write(piece, more);
      };
      response.writeHead(500);
      more();
    });
    const { exitCode, stderr } = await bundle.run(['runs', '--api', endless.url]);
    assert.equal(exitCode, 3);
    assert.match(stderr, /not an fsched node/);
  });
});

/** `script` gives the program a terminal, and shows what it wrote there. */
const hasTerminal = spawnSync('script', ['-qec', 'true', '/dev/null']).status === 0;

function atTerminal(args: readonly string[]): Promise<string> {
  const command = [process.execPath, bundle.program, ...args].map((word) => `'${word}'`).join(' ');
  return new Promise((resolve) => {
    const env = { PATH: process.env.PATH, HOME: '/nonexistent', TERM: 'xterm' };
    execFile('script', ['-qec', command, '/dev/null'], { env }, (_error, stdout) => resolve(stdout));
  });
}

describe('untrusted output', { skip: hasTerminal ? false : 'there is no working script(1) here' }, () => {
  // A terminal ends lines with CR LF, and the CLI uses its own escape sequences for progress and colour.
  const OURS = new RegExp(`${ESC}\\[(\\d+A\\r${ESC}\\[J|\\d+m)|\\r\\n`, 'g');

  for (const command of COMMANDS) {
    test(`untrusted output cannot control the terminal through fsched ${command}`, async () => {
      Object.assign(hostile, { numbers: false, refuses: false });
      const shown = await atTerminal([...command.split(' '), '--api', hostile.url]);
      assert.doesNotMatch(lines(shown.replace(OURS, ' ')), HARMFUL, JSON.stringify(shown));
    });
  }

  test('untrusted output reaches a pipe byte for byte', async () => {
    Object.assign(hostile, { numbers: false, refuses: false });
    assert.equal((await bundle.run(['logs', '0123abcd', '--api', hostile.url])).stdout, `out${ESCAPES}`);
    const piped = await bundle.run(['run', 'sort', '1', '--api', hostile.url]);
    assert.equal(piped.stdout, `${result.stdout}${ESCAPES}`);
  });

  test('untrusted output on a terminal keeps its tabs, line breaks and text in any writing system', async () => {
    const text = 'a\tb\nüñ 日本 👩‍👩‍👧 می‌خواهم\n';
    assert.equal(printableLines(text), text);
    assert.equal(printableLines('a\r\nb\rc'), 'a\nb�c');
    assert.equal(printable(`${ESC}[31mred\u202e\u200b\u{e0041}`), '�[31mred���');
    const json = JSON.stringify({ a: ESCAPES });
    assert.doesNotMatch(printableJson(json), HARMFUL);
    assert.deepEqual(JSON.parse(printableJson(json)), { a: ESCAPES });
  });
});
