import { LOG_LEVELS, type LogLevel } from '../../protocols/schema/fields.ts';
import type { Logger } from '../base/lib/ports.ts';

/** Settings that a logger shares with its children. */
export interface LogSettings {
  level: LogLevel;
  /** Returns the trace id of a run. Absent if tracing is disabled. */
  traceOfRun?: (runId: string) => string | null;
}

/**
 * The daemon's logger, whose level can change at run time. Its children share the level, whereas pino's children keep
 * the level that they were created with. Lines about a traced run include the trace id.
 */
export class DaemonLog implements Logger {
  readonly #shared: LogSettings;
  readonly #sink: Logger;

  /** `sink` must write every line, whatever its level, because this class does the filtering. */
  constructor(shared: LogSettings, { sink }: { readonly sink: Logger }) {
    this.#shared = shared;
    this.#sink = sink;
  }

  get level(): LogLevel {
    return this.#shared.level;
  }

  set level(level: LogLevel) {
    const was = this.level;
    if (level === was) return;
    this.#shared.level = level;
    this.info({ now: level, was }, 'log level changed');
  }

  set traceOfRun(traceOfRun: NonNullable<LogSettings['traceOfRun']>) {
    this.#shared.traceOfRun = traceOfRun;
  }

  error(fields: object, message: string): void {
    if (this.#isEnabled('error')) this.#sink.error(this.#traced(fields), message);
  }
  warn(fields: object, message: string): void {
    if (this.#isEnabled('warn')) this.#sink.warn(this.#traced(fields), message);
  }
  info(fields: object, message: string): void {
    if (this.#isEnabled('info')) this.#sink.info(this.#traced(fields), message);
  }
  debug(fields: object, message: string): void {
    if (this.#isEnabled('debug')) this.#sink.debug(this.#traced(fields), message);
  }

  child(fields: object): DaemonLog {
    return new DaemonLog(this.#shared, { sink: this.#sink.child(fields) });
  }

  #traced(fields: { readonly run?: unknown; readonly runId?: unknown }): object {
    const run = fields.run ?? fields.runId;
    const trace = (typeof run === 'string' && this.#shared.traceOfRun?.(run)) || null;
    return trace === null ? fields : { ...fields, trace_id: trace };
  }

  #isEnabled(level: LogLevel): boolean {
    return LOG_LEVELS.indexOf(level) <= LOG_LEVELS.indexOf(this.#shared.level);
  }
}
