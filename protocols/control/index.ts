/**
 * RPCs between members: one `ControlRequest` frame, then one `ControlResponse` frame. The caller may reuse the stream
 * for further calls.
 */
export const CONTROL_PROTOCOL = '/fsched/control/1.0.0';
/** Large enough for a node's report, which carries a run's standard output and error of up to 3 MiB each. */
export const MAX_FRAME_BYTES = 8 * 1024 * 1024;
/** The default time limit of a call. */
export const CALL_LIMIT_MS = 5000;
/**
 * The server's time limit for handling a call and for waiting for the next call. It exceeds every caller's time limit.
 */
export const SERVE_LIMIT_MS = 60_000;
