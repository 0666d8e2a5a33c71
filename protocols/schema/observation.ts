/**
 * What live work reveals about its use of the cache.
 *
 *     footprint    the bytes of the memory pages that a program touches in some amount of CPU time
 *     sample       the growth of one process's footprint, from a random moment on
 *     observation  the summary of the recent samples of one program at similar input sizes
 */
import Type from 'typebox';
import { amount, InputSize, listOf, moment, name, TaskId, type Value, whole } from './fields.ts';

export const MAX_READINGS = 10;
/** The limit on observations in one log entry. */
export const MAX_OBSERVED_BATCH = 64;
/** The state holds this many observations of a task. The one that changed least recently is dropped. */
export const KEPT_OBSERVATIONS = 32;

const Reading = Type.Object({ cpuMs: amount({ minimum: 0.01, maximum: 1e9 }), bytes: whole() });
export type Reading = Value<typeof Reading>;

/** What resctrl counted for the process alone. */
const Counted = Type.Object({
  occupancyBytes: whole(),
  /** Memory traffic per second of CPU time. */
  bytesPerSecond: whole(),
});
export type Counted = Value<typeof Counted>;

export const FootprintSample = Type.Object({
  /** In ascending order of both values. */
  readings: listOf(Reading, MAX_READINGS),
  /** The growth of resident memory. These pages are in the footprint, although they may never be used again. */
  grownBytes: whole(),
  /** The pages that were faulted in, beyond the footprint. They were freed, or belong to children that have ended. */
  freedBytes: whole(),
  /** The footprint from the start of the process's previous sample to the start of this one. */
  earlierBytes: Type.Optional(whole()),
  /** Set if a process that computed could not be read, or if something else reset its footprint. */
  isPartial: Type.Optional(Type.Literal(true)),
  /** Set if most of the footprint is in transparent huge pages, each of which counts in full. */
  hasHugePages: Type.Optional(Type.Literal(true)),
  counted: Type.Optional(Counted),
});
export type FootprintSample = Value<typeof FootprintSample>;

export const Footprint = Type.Object({
  samples: whole(),
  /** The means of the samples' readings at similar CPU times. */
  readings: listOf(Reading, MAX_READINGS),
  /** The largest footprint of any sample. */
  peakBytes: whole(),
  /** The share of the footprint that was newly resident. */
  grownShare: amount({ maximum: 1 }),
  /** `freedBytes` per second of CPU time. */
  freedBytesPerSecond: whole(),
  /** Set if many samples are partial. Nothing is predicted then. */
  isPartial: Type.Optional(Type.Literal(true)),
  /** Set if the program often touches far more between samples than in them. Its pressure is unknown then. */
  hasUnseen: Type.Optional(Type.Literal(true)),
  /** Set if many samples are mostly huge pages. */
  hasHugePages: Type.Optional(Type.Literal(true)),
  counted: Type.Optional(Counted),
});
export type Footprint = Value<typeof Footprint>;

const subject = {
  taskId: TaskId,
  /** Distinguishes the commands and process types of a task. See `programKey`. */
  program: name(32),
  /** 0 for work without an input size. */
  inputSize: InputSize,
};

export const ReportedSample = Type.Object({ ...subject, sample: FootprintSample });
export type ReportedSample = Value<typeof ReportedSample>;
export type Subject = Omit<ReportedSample, 'sample'>;

export const Observation = Type.Object({
  ...subject,
  footprint: Footprint,
  atMs: moment(),
  /** The settled peak against which growth is measured. */
  baseBytes: Type.Optional(whole()),
  /** When the peak last grew to a multiple of `baseBytes`. An earlier benchmark describes other behaviour. */
  grewAtMs: Type.Optional(moment()),
});
export type Observation = Value<typeof Observation>;

/** Input sizes with the same number of binary digits share an observation. Log replay depends on this rule. */
export const seriesKey = ({ program, inputSize }: Omit<Subject, 'taskId'>): string =>
  `${program} ${inputSize === 0 ? 0 : inputSize.toString(2).length}`;
