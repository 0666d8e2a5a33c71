import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import displayWidth from 'string-width';
import { drawFrame, type Frame, type Scene } from '../../../../cli/top/frame.ts';
import { type Action, FIRST_VIEW, press, type View } from '../../../../cli/top/keys.ts';
import type { Picture } from '../../../../cli/top/picture.ts';
import type { CallOverview, Run, Tenant } from '../../../../client/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { type FakeAnswer, FakeNode } from '../../../support/fake-node.ts';
import { bundle } from './command-fixture.ts';
import { cluster, run } from './fixtures.ts';

const runOf = (id: string, changes: Partial<Run> = {}): Run => ({
  ...run,
  run_id: id,
  ...changes,
});
const waiting = {
  state: 'queued',
  node: null,
  assigned_at: null,
  started_at: null,
  finished_at: null,
} as const;
const RUNS = [
  runOf('run123', { state: 'running', finished_at: null }),
  runOf('waits', waiting),
  ...Array.from({ length: 30 }, (_, index) =>
    runOf(`over${index}`, { function_name: index === 7 ? 'merge' : 'sort' }),
  ),
];
const tenantOf = (name: string, ways: number): Tenant => ({
  name,
  weight: 1,
  limits: { runs: null, ways: null, way_seconds_per_day: null, queued: null, stored_bytes: null },
  running: 1,
  ways,
  queued: 0,
  stored_bytes: 0,
  ended_runs: 0,
  way_seconds: 0,
  way_seconds_today: 0,
});
const counts = {
  calls: 63,
  errors: 2,
  rejected: 37,
  calls_per_second: 1.25,
  last_rejected_at: '2025-01-31T12:04:57Z',
};
const held = {
  node: 'alpha',
  domain: 0,
  class: 'guaranteed',
  ways: 6,
  mask: 0xfc000,
  enforcement: 'unenforced',
  instances: 2,
} as const;
const CALLS: CallOverview = {
  total: counts,
  intervals: [],
  functions: Array.from({ length: 9 }, (_, index) => ({
    tenant: index === 0 ? 'default' : 'acme',
    name: 'resize'.repeat(1 + index),
    task_id: 't',
    ...counts,
    guarantee: { enforced: 0, emulated: 0, missed: index === 0 ? 63 : 0 },
    cache: index === 0 ? [held] : [held, { ...held, node: 'beta', mask: 0x3f }],
  })),
  unreachable: [],
};
const PICTURE: Picture = {
  cluster,
  runs: RUNS,
  calls: null,
  tenants: [tenantOf('acme', 1), tenantOf('beta', 9)],
};
const AT_24 = { width: 80, height: 24, colour: false };

function draw(view: Partial<View> = {}, size = AT_24, scene: Partial<Scene> = {}): Frame {
  const now = Date.parse('2025-01-31T12:05:00Z');
  const all = { picture: PICTURE, run: null, notice: null, nowMs: now, ...scene };
  return drawFrame({ ...all, view: { ...FIRST_VIEW, ...view } }, size);
}

/** Presses keys, which are given by name or as characters. */
function type(keys: readonly string[], from = FIRST_VIEW): { view: View; wishes: readonly Action[] } {
  let view = from;
  const wishes: Action[] = [];
  for (const key of keys) {
    const isCharacter = key.length === 1;
    const named = { name: key.toLowerCase(), ctrl: false };
    const step = press(
      view,
      isCharacter ? key : undefined,
      isCharacter && !/\w/.test(key) ? {} : named,
      draw(view),
    );
    view = step.view;
    if (step.action) wishes.push(step.action);
  }
  return { view, wishes };
}

describe('the screen of fsched top', () => {
  test('fsched top shows the master, the ways of each cache, the tenants, and a letter for each run', () => {
    const { lines, marked } = draw();
    assert.match(lines[0] ?? '', /alpha is master \(term 3\) {3}1 of 2 nodes up {3}1 running/);
    assert.match(lines[1] ?? '', /beta is down/);
    const shown = lines.join('\n');
    assert.match(shown, /^alpha +master +1 +0.3 +\[RR··········AAAA\] 12\/16$/m);
    assert.match(shown, /^beta +down$/m);
    assert.match(shown, /^beta .*\n^acme /m, 'the tenant with the most ways comes first');
    assert.match(lines[marked ?? 0] ?? '', /^A {2}run123 .* running .* alpha +4 min ago$/);
  });

  test('fsched top shows the calls, the rejected calls, and the cache ways of each function', () => {
    const picture = { ...PICTURE, calls: CALLS, tenants: [] };
    const shown = draw({}, AT_24, { picture }).lines.join('\n');
    assert.match(shown, /^1.25 calls\/s .*63 calls, 2 errors/m);
    assert.match(shown, /^! 37 of 100 calls rejected.* 3 s ago/m);
    assert.match(shown, /^resize +1.25 +2 +37 +guaranteed +6 +fc000 +unenforced$/m);
    assert.match(shown, /^acme\/.* 6 +mixed +unenforced$/m);
    assert.match(shown, /^… 6 more functions/m);
    assert.match(shown, /^beta +down$/m);
    const all = draw(type(['f']).view, { ...AT_24, height: 60 }, { picture }).lines.join('\n');
    assert.match(all, /^acme\/.* beta +0 +guaranteed +6 +3f +unenforced +2$/m);
    assert.match(all, /^resize: exclusive ways for 0 of 63/m);
    assert.equal(type(['f', 'c']).view.pendingCancel, null);
  });

  test('fsched top fits every terminal size, with the key help on the last line', () => {
    for (const [width, height] of [
      [80, 24],
      [40, 10],
      [200, 60],
      [20, 5],
    ] as const)
      for (const screen of ['list', 'help', 'run', 'functions'] as const) {
        const { lines, marked } = draw(
          { screen, selected: 'over29' },
          { ...AT_24, width, height },
          { run, picture: { ...PICTURE, calls: CALLS } },
        );
        assert.equal(lines.length, height, `${width}x${height} ${screen}`);
        assert.match(lines.at(-1) ?? '', /^q quit/);
        if (width >= 80) for (const line of lines) assert.ok(displayWidth(line) <= width, line);
        if (screen === 'list' && height >= 24)
          assert.match(lines[marked ?? 0] ?? '', /over29/, 'the selected row is visible');
      }
  });

  test('fsched top shows only runs that match every word of the filter, in any column', () => {
    assert.deepEqual(draw({ filter: 'MERGE alpha' }).ids, ['over7']);
    assert.deepEqual(draw({ filter: 'queued' }).ids, ['waits']);
    const { lines, ids, marked } = draw({ filter: 'nothing' });
    assert.deepEqual([ids, marked], [[], null]);
    assert.match(lines.join('\n'), /no run matches/);
  });
});

describe('keys', () => {
  test('in fsched top, keys move the cursor, and the cursor stays on the selected run', () => {
    assert.equal(type(['j', 'down', 'k']).view.selected, 'waits');
    assert.equal(type(['G']).view.selected, 'over29');
    assert.equal(type(['G', 'up', 'g']).view.selected, 'run123');
    assert.equal(type(['k']).view.selected, 'run123');
  });

  test('the cancel key cancels a run only after confirmation, and never a finished run', () => {
    const asked = type(['j', 'c']);
    assert.equal(asked.view.pendingCancel, 'waits');
    assert.match(draw(asked.view).lines.at(-1) ?? '', /cancel run waits\? y or n/);
    assert.deepEqual(type(['n'], asked.view), { view: { ...asked.view, pendingCancel: null }, wishes: [] });
    assert.deepEqual(type(['y'], asked.view).wishes, [{ type: 'cancel', run: 'waits' }]);
    assert.equal(type(['G', 'c']).view.pendingCancel, null);
  });

  test('keys are entered as text while a filter is being typed', () => {
    const { view, wishes } = type(['/', 'q', 'c', 'x', 'backspace', 'return']);
    assert.deepEqual([view.filter, view.isTyping, wishes], ['qc', false, []]);
    assert.equal(type(['escape'], view).view.filter, '');
  });

  test('keys open and close the details of a run and the help', () => {
    const { view } = type(['j', 'return']);
    assert.deepEqual([view.screen, view.selected], ['run', 'waits']);
    assert.equal(type(['q'], view).view.screen, 'list');
    assert.equal(type(['?']).view.screen, 'help');
    assert.deepEqual(type(['?', 'q', 'q']).wishes, [{ type: 'quit' }]);
  });
});

const hasTerminal = spawnSync('script', ['-qec', 'true', '/dev/null']).status === 0;

describe('fsched top', () => {
  const listed: FakeAnswer = [200, { runs: [run], total: 1, next: null }];
  const answers: Readonly<Record<string, FakeAnswer>> = {
    'GET /cluster': [200, cluster],
    'GET /runs': listed,
    'GET /runs/run123': [200, run],
    'GET /tenants': [503, { code: 'NO_MASTER', message: 'there is none' }],
  };

  test('fsched top prints one frame if there is no terminal', async () => {
    await using node = await FakeNode.start(answers);
    const { exitCode, stdout } = await bundle.run(['top', '--api', node.url]);
    assert.equal(exitCode, 0);
    assert.match(stdout, /^alpha is master.*\n.*\n.*did not report calls\n\nNODE(.|\n)*\n. {2}run123 /);
    assert.ok(node.seen.some(({ headers }) => headers['cache-control'] === 'max-stale'));
    const json = JSON.parse((await bundle.run(['top', '--json', '--api', node.url])).stdout);
    assert.deepEqual([json.cluster.term, json.runs.length, json.tenants], [3, 1, []]);
  });

  for (const [how, keys, status] of [
    ['q', 'q', 0],
    ['Ctrl-C', '\u0003', 130],
    ['a signal', null, 143],
  ] as const)
    test(`fsched top restores the terminal when ended by ${how}`, { skip: !hasTerminal }, async () => {
      await using node = await FakeNode.start(answers);
      // The terminal's own shell prints its settings afterwards.
      const top = `'${process.execPath}' '${bundle.program}' top --api ${node.url}`;
      const command = `stty rows 24 cols 80; ${top} & echo "pid=$!"; fg >/dev/null; echo "status=$?"; stty -a`;
      const env = { PATH: process.env.PATH, HOME: '/nonexistent', TERM: 'xterm', SHELL: '/bin/bash' };
      const terminal = spawn('script', ['-qec', `set -m; ${command}`, '/dev/null'], { env });
      let shown = '';
      terminal.stdout.on('data', (bytes: Buffer) => {
        shown += bytes;
      });
      await eventually('the first frame', () => shown.includes('q quit'));
      terminal.stdin.write('\r');
      await eventually('the run', () => shown.includes('prediction'));
      terminal.stdin.write('\u001b');
      await eventually(
        'the list again',
        () => shown.lastIndexOf('FUNCTION') > shown.lastIndexOf('prediction'),
      );
      if (keys !== null) terminal.stdin.write(keys);
      else process.kill(Number(/pid=(\d+)/.exec(shown)?.[1]), 'SIGTERM');
      await once(terminal, 'close');
      const afterwards = shown.slice(shown.lastIndexOf('\u001b[?1049l'));
      assert.match(afterwards, new RegExp(`status=${status}\\b`));
      assert.match(afterwards, / icanon(.|\n)* echo /);
      assert.ok(
        shown.lastIndexOf('\u001b[?25h') > shown.lastIndexOf('\u001b[?25l'),
        'the cursor is visible again',
      );
    });
});
