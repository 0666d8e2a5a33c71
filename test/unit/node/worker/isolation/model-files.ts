/** Shows the programs of the kernel model through procfs, cgroup files and signals, and reports each operation. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { WEIGHT_PER_LEVEL } from '../../../../../node/worker/isolation/priority/share-levels.ts';
import { RunCgroup } from '../../../../../node/worker/isolation/run-cgroup.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { newProgram } from './model-kernel.ts';

/** No real process has such a pid. */
const FIRST_PID = 10_000_000;
const IDS_PER_PROGRAM = 1000;
const DESCRIPTOR = 2 ** 30;
const PATH = /^\/(?:proc|model)\/(\d{8})\/(?:task\/(\d+)\/)?(.+)/;

export type ModelProgram = ReturnType<typeof newThreadedProgram>;

function newThreadedProgram(pid: number, threads: number) {
  const times = Array.from({ length: threads }, () => ({ cpuMs: 0, queuedMs: 0 }));
  const booked = { cpuMs: 0, queuedMs: 0 };
  const program = Object.assign(newProgram(0), {
    pid,
    times,
    group: new RunCgroup(`/model/${pid}`, new FakeClock()),
    /** The index of the thread that has the program's demand. */
    worker: 0,
    /** Books the time so far to the working thread, and gives the work to another. */
    moveTo(worker: number): void {
      const own = times[program.worker] ?? booked;
      own.cpuMs += program.cpuMs - booked.cpuMs;
      own.queuedMs += program.queuedMs - booked.queuedMs;
      booked.cpuMs = program.cpuMs;
      booked.queuedMs = program.queuedMs;
      program.worker = worker;
    },
  });
  return program;
}

const tidsOf = ({ pid, times }: ModelProgram): string[] => times.map((_, index) => `${pid + index}`);

function textOf(program: ModelProgram, thread: number, file: string): string {
  const { pid, cpuMs, times, worker, demand, isPaused, isLow, priority } = program;
  if (file === 'cpu.stat') return `usage_usec ${Math.round(1000 * cpuMs)}\n`;
  if (file === 'cgroup.threads') return `${tidsOf(program).join('\n')}\n`;
  if (file === 'schedstat') {
    program.moveTo(worker);
    return `${Math.round(1e6 * (times[thread]?.cpuMs ?? 0))} ${Math.round(1e6 * (times[thread]?.queuedMs ?? 0))} 1\n`;
  }
  if (file !== 'stat') return '';
  const state = thread === worker && demand > 0 && !isPaused ? 'R' : 'S';
  const usage = `${Math.floor(cpuMs / 10)} 0 0 0 20 ${priority.nice} ${times.length}`;
  return `${pid} (model) ${state} 0 ${pid} ${pid} 0 0 0 0 0 0 0 ${usage} ${'0 '.repeat(20)}${isLow ? 5 : 0} 0\n`;
}

function write(program: ModelProgram, file: string, value: number): void {
  if (file === 'cgroup.freeze') program.isPaused = value === 1;
  if (file === 'cpu.idle') program.isLow = value === 1;
  if (file === 'cpu.weight')
    program.priority = {
      policy: 'normal',
      nice: Math.round(Math.log(100 / value) / Math.log(WEIGHT_PER_LEVEL)),
    };
}

/**
 * Replaces functions of `node:fs` and `process.kill` until it is disposed. Other files and processes stay real.
 * @param onOperation gets the file's name or `signal`, and the number of threads that the operation covers
 * @param machineStat returns the text of /proc/stat
 */
export function modelFiles(onOperation: (name: string, threads: number) => void, machineStat = () => '') {
  const programs: ModelProgram[] = [];
  const { openSync, readSync, closeSync, readFileSync, readdirSync, writeFileSync } = fs;
  const { kill } = process;
  const programOf = (id: number) => programs[Math.floor((id - FIRST_PID) / IDS_PER_PROGRAM)];
  function access(path: string) {
    const [, id, tid, file = ''] = PATH.exec(path) ?? [];
    const program = programOf(Number(id));
    if (program === undefined) return null;
    onOperation(file, tid === undefined ? program.times.length : 1);
    return { program, file, thread: Number(tid ?? id) - program.pid };
  }
  function read(path: string): string | null {
    const found = access(path);
    if (path !== '/proc/stat') return found && textOf(found.program, found.thread, found.file);
    onOperation(path, 1);
    return machineStat();
  }
  let opened: string | null = null;
  Object.assign(fs, {
    openSync(path: string, flags: string, mode?: number) {
      opened = read(path);
      return opened === null ? openSync(path, flags, mode) : DESCRIPTOR;
    },
    readSync: (fd: number, buffer: Buffer, ...rest: [number, number, number]) =>
      fd === DESCRIPTOR ? buffer.write(opened ?? '', 'latin1') : readSync(fd, buffer, ...rest),
    closeSync: (fd: number) => fd === DESCRIPTOR || closeSync(fd),
    readFileSync: (path: string, encoding: BufferEncoding) => read(path) ?? readFileSync(path, encoding),
    readdirSync(path: string, encoding: BufferEncoding) {
      const found = access(path);
      return found === null ? readdirSync(path, encoding) : tidsOf(found.program);
    },
    writeFileSync(path: string, text: string, encoding: BufferEncoding) {
      const found = access(path);
      if (found === null) writeFileSync(path, text, encoding);
      else write(found.program, found.file, Number(text));
    },
  });
  process.kill = (pid, signal) => {
    const program = programOf(Math.abs(pid));
    if (program === undefined) return kill(pid, signal);
    onOperation('signal', program.times.length);
    program.isPaused = signal === 'SIGSTOP';
    return true;
  };
  syncBuiltinESMExports();
  return {
    programOf,
    add(threads: number): ModelProgram {
      const program = newThreadedProgram(FIRST_PID + IDS_PER_PROGRAM * programs.length, threads);
      programs.push(program);
      return program;
    },
    [Symbol.dispose]() {
      Object.assign(fs, { openSync, readSync, closeSync, readFileSync, readdirSync, writeFileSync });
      process.kill = kill;
      syncBuiltinESMExports();
    },
  };
}
