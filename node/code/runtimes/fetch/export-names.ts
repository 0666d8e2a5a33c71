/** The names by which both detection and the server tell the forms of a handler apart. */

export const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'];
/** The second parameter of Node's request listeners. */
export const RESPONSE_PARAMETER = /^_?(?:res|resp|response|reply)$/;
