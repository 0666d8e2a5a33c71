/** Why a run has so many ways, in words. Pure. */
import type { Run } from '../../protocols/schema/run.ts';
import { plural } from '../lib/format.ts';

/** A clause, which also tells what the run would have had alone; null: of a benchmark, which names its ways. */
export function whyWays({ spec, assignment, result }: Run): string | null {
  const { choice, sensitive, yields } = spec;
  if (spec.purpose !== 'run') return null;
  if (choice === null && !sensitive) return 'it reserves less than one CPU, so it uses the shared cache pool';
  if (spec.sizeGuess !== undefined) return 'its input size was guessed, so its cache need is unknown';
  if (choice === null) return 'nobody knows yet what cache it needs: it is given an equal share';
  if (!sensitive) return 'cache of its own would not help it: it shares a few ways with others like it';
  const { needed, maxSlowdown, expectedSlowdown } = choice;
  const enough = `${plural(needed, 'way')} ${needed === 1 ? 'keeps' : 'keep'} it within ${percent(maxSlowdown)} of its time with the whole cache`;
  if (assignment === null) return enough;
  const alone = `alone it would have had ${choice.ways}, and been ${percent(expectedSlowdown)} slower than with all`;
  if (assignment.ways < needed) {
    const instead =
      yields === true ? 'so it started with fewer and shares those that are left' : 'so it has them all';
    return `${enough}; there were not so many, ${instead}; ${alone}`;
  }
  if (yields === true && result?.enforcement === 'shared')
    return `${enough}; others came for which there were too few, so it shared them; ${alone}`;
  const more = assignment.ways - needed;
  return more === 0
    ? enough
    : `${enough}; ${more} more ${more === 1 ? 'was' : 'were'} free and ${more === 1 ? 'helps' : 'help'} it`;
}

const percent = (slowdown: number): string => `${Number(((slowdown - 1) * 100).toPrecision(2))} %`;
