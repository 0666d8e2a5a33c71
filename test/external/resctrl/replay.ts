/** Replays a transcript of a real kernel against the emulator and compares every result. */
import assert from 'node:assert/strict';
import type { EmulatedResctrl } from '../../../node/llc/emulator/emulator.ts';
import { ResctrlError } from '../../../node/llc/resctrl/port.ts';
import { machineOf } from './recorded-machine.ts';
import { create, emulate, groupsOf, SimulatedProcesses, unlink } from './simulated-machine.ts';
import { parseTranscript, type TranscriptStep } from './transcript.ts';

type Step<K extends TranscriptStep['kind']> = Extract<TranscriptStep, { kind: K }>;

export class Replay {
  readonly steps: readonly TranscriptStep[];
  readonly #processes = new SimulatedProcesses();
  readonly #emulator: EmulatedResctrl;
  readonly #isCdp: boolean;
  readonly #infoFiles = new Set<string>();
  readonly #rootNames: string[] = [];
  /**
   * The first pid that the transcript moves to a group. `#threaded` is the process whose threads the transcript moves.
   */
  readonly #firstProcess: number;
  #threaded = 0;
  #lastMade = '';

  constructor(transcript: string) {
    this.steps = parseTranscript(transcript);
    const header = this.steps.find((step) => step.kind === 'header');
    this.#isCdp = header?.options.includes('cdp') ?? false;
    this.#emulator = emulate(
      { machine: machineOf(this.steps), cdp: this.#isCdp, limboMs: Number.POSITIVE_INFINITY },
      {
        processes: this.#processes,
        // The counters return the values recorded for a control group, and 0 for its monitor groups.
        counters: ({ group, domain, counter }) =>
          this.#counted(`${group}/mon_data/mon_L3_${String(domain).padStart(2, '0')}/${counter}`),
      },
    );
    const first = this.steps.find((step) => step.kind === 'command' && step.path === 'g1/tasks');
    assert.ok(first?.kind === 'command');
    // Some transcripts also move a kernel thread and a second process of the recorder.
    this.#processes.fork(1, 2);
    this.#firstProcess = this.#processes.fork(1, Number(first.argument));
    this.#processes.fork(1, this.#firstProcess + 1);
  }

  #counted(path: string): number {
    const found = this.steps.find((step) => step.kind === 'content' && step.path === path);
    return found?.kind === 'content' ? Number(found.content) : 0;
  }

  /** @throws AssertionError if the emulator's result differs from the kernel's */
  async play(step: TranscriptStep): Promise<void> {
    switch (step.kind) {
      case 'header':
      case 'flags':
      case 'filesystems':
      case 'cache':
        return; // `machineOf` has already used these steps.
      case 'aside':
        return;
      case 'other-call':
        return assert.equal(await this.#lastStatus(), step.last);
      case 'cpus':
        return this.#emulator.switchCpus(step.cpus, step.state);
      case 'listing':
        return assert.deepEqual(await this.#emulator.list(step.path), step.names);
      case 'writer-reads':
        return this.#writerReads(step);
      case 'refill':
        return this.#refill(step);
      case 'before-mount':
        return this.#beforeMount(step);
      case 'mounted':
        return this.#mounted(step);
      case 'permissions':
        return this.#permissions(step);
      case 'content':
        return this.#content(step);
      case 'command':
        return this.#command(step);
      case 'files':
        return assert.deepEqual(await this.#emulator.list(this.#lastMade), step.names);
      case 'writer-ended':
        return assert.deepEqual(await this.#tidsIn('g2/tasks'), [this.#firstProcess]);
      case 'child':
        return this.#child(step);
      case 'thread':
        return this.#thread(step);
      case 'whereabouts':
        assert.equal(count(await this.#tidsIn('tasks'), step.tid), step.inRoot);
        return assert.equal(count(await this.#tidsIn('g1/tasks'), step.tid), step.inGroup);
      case 'proc-groups': {
        const { control, monitor } = step;
        return assert.deepEqual(await groupsOf(this.#emulator, this.#firstProcess), { control, monitor });
      }
      case 'flock':
        return this.#flock(step);
      case 'back-in-root':
        return assert.equal(count(await this.#tidsIn('tasks'), this.#threaded), step.count);
      case 'fill':
        return this.#fill(step);
      case 'remounted':
        return this.#remounted(step);
    }
  }

  async #beforeMount(step: Step<'before-mount'>): Promise<void> {
    this.#emulator.unmount();
    assert.equal((await this.#emulator.list('')).length, step.files);
  }

  async #mounted(step: Step<'mounted'>): Promise<void> {
    this.#emulator.mount({ cdp: step.mount.includes(',cdp') });
    assert.equal(step.mount.includes(',cdp'), this.#isCdp);
    assert.equal((await this.#emulator.list('info')).includes('L3CODE'), this.#isCdp);
  }

  async #permissions({ permissions, name }: Step<'permissions'>): Promise<void> {
    this.#rootNames.push(name);
    const names = await this.#emulator.list('');
    assert.ok(names.includes(name));
    if (permissions.startsWith('d')) await this.#emulator.list(name);
    else await this.#emulator.read(name);
    if (permissions === '-r--r--r--') assert.equal(await errnoOf(this.#emulator.write(name, '\n')), 'EACCES');
  }

  async #content({ path, content }: Step<'content'>): Promise<void> {
    if (content === null) return assert.equal(await errnoOf(this.#emulator.read(path)), 'ENOENT');
    if (path === 'schemata' && this.#rootNames.length > 0) await this.#nothingLeftOut();
    // The recorder killed its processes before it last read g2.
    if (path === 'g2/tasks' && content === '') this.#endAll();
    assert.equal(await this.#emulator.read(path), content);
    if (path.startsWith('info/')) this.#infoFiles.add(path);
  }

  /** Asserts that the emulator has exactly the files that the transcript lists in the root directory and in info. */
  async #nothingLeftOut(): Promise<void> {
    assert.deepEqual(await this.#emulator.list(''), this.#rootNames.splice(0));
    const files: string[] = [];
    for (const name of await this.#emulator.list('info')) {
      if (name === 'last_cmd_status') files.push(`info/${name}`);
      else for (const file of await this.#emulator.list(`info/${name}`)) files.push(`info/${name}/${file}`);
    }
    assert.deepEqual(files.sort(), [...this.#infoFiles].sort());
  }

  async #command(step: Step<'command'>): Promise<void> {
    assert.equal(await errnoOf(this.#perform(step)), step.result);
    assert.equal(await this.#lastStatus(), step.last);
  }

  async #perform({ verb, path, argument }: Step<'command'>): Promise<void> {
    switch (verb) {
      case 'mkdir':
        this.#lastMade = path;
        return this.#emulator.mkdir(path);
      case 'rmdir':
        return this.#emulator.rmdir(path);
      case 'rename':
        return this.#emulator.rename(path, argument);
      case 'creat':
        return create(this.#emulator, path);
      case 'unlink':
        return unlink(this.#emulator, path);
      case 'write':
        return this.#write(path, argument);
      case 'read':
        return void (await this.#emulator.read(path));
      case 'list':
        return void (await this.#emulator.list(path));
    }
  }

  /** Writes a file. Writing 0 to `tasks` moves the writing process, which exits immediately afterwards. */
  async #write(path: string, text: string): Promise<void> {
    if (!(path.endsWith('tasks') && text === '0\n')) return this.#emulator.write(path, text);
    const writer = this.#processes.fork();
    this.#processes.actAs(writer);
    await this.#emulator.write(path, text);
    assert.ok((await this.#tidsIn(path)).includes(writer));
    this.#processes.exit(writer);
    this.#processes.actAs(1);
  }

  /** In the recording, a shell moved itself and then forked the reader. */
  async #writerReads({ path, lines }: Step<'writer-reads'>): Promise<void> {
    const shell = this.#processes.fork();
    this.#processes.actAs(shell);
    await this.#emulator.write(path, '0\n');
    const reader = this.#processes.fork(shell);
    assert.equal((await this.#tidsIn(path)).length, lines);
    for (const tid of [shell, reader]) this.#processes.exit(tid);
    this.#processes.actAs(1);
  }

  async #child(step: Step<'child'>): Promise<void> {
    const child = this.#processes.fork(this.#firstProcess);
    assert.equal(count(await this.#tidsIn(step.path), child), step.count);
    this.#processes.exit(child);
  }

  async #thread({ role, tid }: Step<'thread'>): Promise<void> {
    if (role === 'main') this.#threaded = this.#processes.fork(1, tid);
    else this.#processes.clone(this.#threaded, tid);
    assert.equal(count(await this.#tidsIn('tasks'), tid), 1);
  }

  async #flock(step: Step<'flock'>): Promise<void> {
    let secondHolds = false;
    const second = await this.#emulator.locked(async () => {
      const promise = this.#emulator.locked(async () => {
        secondHolds = true;
      });
      await this.#emulator.list('');
      assert.equal(secondHolds ? 'ok' : 'EAGAIN', step.second);
      return { promise };
    });
    await second.promise;
    assert.equal(secondHolds ? 'ok' : 'EAGAIN', step.first);
  }

  async #fill({ what, made, next, result, last, lastIsWhole }: Step<'fill'>): Promise<void> {
    const names =
      what === 'control'
        ? Array.from({ length: made - 2 }, (_, index) => `g${index + 3}`)
        : Array.from({ length: made }, (_, index) => `mon_groups/r${index + 1}`);
    for (const name of names) await this.#emulator.mkdir(name);
    let refused = await errnoOf(this.#emulator.mkdir(next));
    // The real kernel may have run out of monitoring ids (RMIDs) sooner, because some were still awaiting release when
    // the recording began. Use up the emulator's extra ids.
    while (what === 'monitor' && refused === 'ok') {
      await this.#emulator.rmdir(next);
      refused = await errnoOf(this.#emulator.mkdir(next));
    }
    assert.equal(refused, result);
    const status = await this.#lastStatus();
    assert.equal(lastIsWhole ? status : status.slice(0, last.length), last);
  }

  async #refill({ result, last }: Step<'refill'>): Promise<void> {
    for (const name of await this.#emulator.list('mon_groups'))
      await this.#emulator.rmdir(`mon_groups/${name}`);
    if (last === null) this.#emulator.cleanLimbo();
    assert.equal(await errnoOf(this.#emulator.mkdir('mon_groups/again')), result);
    if (last !== null) assert.equal(await this.#lastStatus(), last);
  }

  async #remounted(step: Step<'remounted'>): Promise<void> {
    this.#emulator.unmount();
    this.#emulator.mount({ cdp: this.#isCdp });
    const names = await this.#emulator.list('');
    assert.equal(names.filter((name) => /^g\d/.test(name)).length, step.groups);
    assert.deepEqual(await this.#emulator.list('mon_groups'), []);
  }

  #endAll(): void {
    if (this.#threaded !== 0) this.#processes.exit(this.#firstProcess);
  }

  async #tidsIn(path: string): Promise<number[]> {
    return (await this.#emulator.read(path)).split('\n').filter(Boolean).map(Number);
  }

  /** Returns `last_cmd_status` with its lines joined by `|`, as in the recording. */
  async #lastStatus(): Promise<string> {
    return (await this.#emulator.read('info/last_cmd_status')).trimEnd().replaceAll('\n', '|');
  }
}

const count = (tids: readonly number[], tid: number): number => tids.filter((other) => other === tid).length;

async function errnoOf(work: Promise<unknown>): Promise<string> {
  try {
    await work;
    return 'ok';
  } catch (error) {
    if (error instanceof ResctrlError) return error.code;
    throw error;
  }
}
