/** Answers the master's regular checks of this node's volumes. See `VolumeReport`. */
import { messageOf } from '../../../protocols/schema/outcome.ts';
import {
  MAX_PROBLEM_LENGTH,
  NEARLY_FULL,
  type Volume,
  type VolumeCheck,
  type VolumeReport,
} from '../../../protocols/schema/volume.ts';
import { fillAdvice } from '../../../protocols/schema/volume-advice.ts';
import { succeeds } from '../../base/lib/or-null.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { VolumeStore } from './volume-store.ts';

/** A check that takes longer goes on, and the previous report is sent meanwhile. */
export const REPORT_WITHIN_MS = 2000;
/** Each mark costs a commit, and anyone who lists volumes causes a check. */
export const MARK_SPACING_MS = 1000;
/** A volume that hovers around a threshold is logged once, and again only after it was below this share. */
const ROOMY = 0.8;

export interface VolumeChecksDependencies {
  readonly store: Pick<VolumeStore, 'survey' | 'readMark' | 'writeMark'>;
  /** Writes to the log of the volume's function. */
  readonly log: (volume: Volume, text: string) => void;
  readonly clock: Clock;
}

interface Checked {
  running?: Promise<void> | undefined;
  report?: VolumeReport;
  /** `Survey.stamp` at the last mark. An earlier process may have missed changes, so the first check always marks. */
  stamp?: number;
  markedAtMs?: number;
  /** The highest threshold that was logged. */
  logged: number;
}

export class VolumeChecks {
  readonly #deps: VolumeChecksDependencies;
  readonly #checked = new Map<string, Checked>();

  constructor(dependencies: VolumeChecksDependencies) {
    this.#deps = dependencies;
  }

  async answer({ volumes, accepts }: VolumeCheck): Promise<VolumeReport[]> {
    const answered = new AbortController();
    await Promise.race([
      Promise.all(volumes.map((volume) => this.#join(volume, accepts))),
      pause(this.#deps.clock, REPORT_WITHIN_MS, answered.signal),
    ]);
    answered.abort();
    return volumes.flatMap(({ id }) => this.#checked.get(id)?.report ?? []);
  }

  forget(id: string): void {
    this.#checked.delete(id);
  }

  async #join(volume: Volume, accepts: boolean): Promise<void> {
    const checked = this.#checked.get(volume.id) ?? { logged: 0 };
    this.#checked.set(volume.id, checked);
    while (accepts && checked.running) await checked.running;
    checked.running ??= this.#check(volume, checked, accepts).then((report) => {
      checked.report = report;
      checked.running = undefined;
    });
    await checked.running;
  }

  async #check(volume: Volume, checked: Checked, accepts: boolean): Promise<VolumeReport> {
    const { store, clock } = this.#deps;
    const { id, mark: known = 0 } = volume;
    try {
      if (volume.state !== 'ready') return { id, mark: await store.readMark(volume), wentBack: false };
      // The first attempt fails if a larger image replaces this one meanwhile.
      const { stamp, usedShare } = await store.survey(volume).catch(() => store.survey(volume));
      let mark = await store.readMark(volume);
      const next = Math.max(Math.floor(clock.nowMs()), mark + 1, known + 1);
      const isRecent =
        clock.monotonicMs() - (checked.markedAtMs ?? Number.NEGATIVE_INFINITY) < MARK_SPACING_MS;
      const isDue = mark < known ? accepts : stamp !== checked.stamp && !isRecent;
      // A full disk delays the mark, but does not damage the volume.
      if (isDue && (await succeeds(store.writeMark(volume, next)))) {
        mark = next;
        checked.stamp = stamp;
        checked.markedAtMs = clock.monotonicMs();
      }
      this.#logFilling(volume, checked, usedShare);
      return { id, mark, wentBack: mark < known, usedShare };
    } catch (error) {
      const mark = await store.readMark(volume).catch(() => 0);
      return { id, mark, wentBack: false, problem: messageOf(error).slice(0, MAX_PROBLEM_LENGTH) };
    }
  }

  #logFilling(volume: Volume, checked: Checked, usedShare: number): void {
    if (usedShare < ROOMY) checked.logged = 0;
    const text = fillAdvice(volume, usedShare);
    const reached = usedShare < 1 ? NEARLY_FULL : 1;
    if (text === null || reached <= checked.logged) return;
    checked.logged = reached;
    this.#deps.log(volume, text);
  }
}
