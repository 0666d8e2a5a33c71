/** The pipes of a resident process. `launcher.h` and `fsched_resident.py` have the same numbers. */
export const CALLS_DESCRIPTOR = 5;
export const RESPONSES_DESCRIPTOR = 6;
/** The id of a frame that is about the process and not about a call. */
export const PROCESS_ID = '-';
export const MAX_LOG_FRAME_BYTES = 65_536;
