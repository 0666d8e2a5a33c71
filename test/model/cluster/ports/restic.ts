/** The commands of restic that `Repository` uses, on repositories in memory. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pause } from '../../../../node/base/lib/pause.ts';
import type { Clock } from '../../../../node/base/lib/ports.ts';
import type { Restic, ResticOptions } from '../../../../node/cluster/recovery/repository/restic.ts';
import { failureOf } from '../../../../node/cluster/recovery/repository/restic-error.ts';

const COMMAND_MS = 100;

interface Stored {
  readonly id: string;
  readonly password: string;
  snapshots: { id: string; time: string; tags: string[]; file: string; content: Buffer }[];
}

export class Repositories {
  /** By address. */
  readonly stored = new Map<string, Stored>();
  /** Returns what a command prints as it fails, or null to let it work. */
  fault: (words: readonly string[]) => string | null = () => null;
  #ids = 0;

  resticFor({ address, credentials, signal }: ResticOptions, clock: Clock): Restic {
    const newId = (): string => hash('sha256', String(++this.#ids));
    const execute = async (
      ...[words, { input, cwd = '' } = {}]: Parameters<Restic>
    ): Promise<string | Buffer> => {
      const fatal = (text: string): never => {
        throw failureOf(`Fatal: ${text}`, address);
      };
      const [command] = words;
      const last = words.at(-1) ?? '';
      const content = input && (await buffer(input));
      await pause(clock, COMMAND_MS, signal);
      signal?.throwIfAborted();
      const fault = this.fault(words);
      if (fault !== null) fatal(fault);
      if (command === 'init' && !this.stored.has(address))
        this.stored.set(address, { id: newId(), password: credentials.password, snapshots: [] });
      else if (command === 'init') fatal('config file already exists');
      const stored = this.stored.get(address) ?? fatal('repository does not exist');
      const { id, password, snapshots } = stored;
      if (password !== credentials.password) fatal('wrong password or no key found');
      if (command === 'cat') return JSON.stringify({ id });
      if (command === 'list') return snapshots.map((each) => each.id).join('\n');
      if (command === 'snapshots') return JSON.stringify(snapshots.map(({ content: _, ...rest }) => rest));
      if (command === 'dump')
        return (
          snapshots.find((each) => words.includes(each.id) && `/${each.file}` === last)?.content ??
          fatal(`cannot dump file: path ${last} not found in snapshot`)
        );
      if (command === 'forget') stored.snapshots = snapshots.filter((each) => !words.includes(each.id));
      if (command === 'backup')
        snapshots.push({
          id: newId(),
          time: new Date(clock.nowMs()).toISOString(),
          tags: words.filter((_, at) => words[at - 1] === '--tag'),
          file: last,
          content: content ?? readFileSync(join(cwd, last)),
        });
      return command === 'backup' ? JSON.stringify({ snapshot_id: snapshots.at(-1)?.id }) : '';
    };
    return async function* (...call) {
      yield Buffer.from(await execute(...call));
    };
  }
}
