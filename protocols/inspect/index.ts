/**
 * Returns a node's own view of itself, an `Inspection`. Members need no proof. Any other caller, such as the CLI,
 * first proves that it has a join token, or the key of a member or of this node (see ../proof).
 *
 *     InspectRequest -> ; [proof, for non-members] ; <- Inspection
 */
export const INSPECT_PROTOCOL = '/fsched/inspect/2.0.0';
export const INSPECT_PURPOSE = 'inspect';
export const MAX_REQUEST_BYTES = 256;
export const MAX_FRAME_BYTES = 16 * 1024 * 1024;
export const INSPECT_LIMIT_MS = 10_000;
