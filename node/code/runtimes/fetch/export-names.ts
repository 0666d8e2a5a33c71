/** The names by which both detection and the server tell the forms of a handler apart. */

export const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'];
/** The second parameter of Node's request listeners. */
export const RESPONSE_PARAMETER = /^_?(?:res|resp|response|reply)$/;

/**
 * Whether a second parameter of any name is certainly Node's response: the code declares the name once, and calls a
 * method on it that the contexts of Lambda and Netlify lack.
 */
export function isUsedAsResponse(code: string, name: string): boolean {
  if (!/^\w{1,64}$/.test(name)) return false;
  const use = String.raw`(?<![\w$.])${name}`;
  const declarations = code.match(new RegExp(String.raw`${use}(?![\w$]|\s{0,64}\.)`, 'g'));
  const call = new RegExp(String.raw`${use}\s{0,64}\.(?:end|send|status|writeHead|setHeader)\(`);
  return declarations?.length === 1 && call.test(code);
}
