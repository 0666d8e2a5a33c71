/** Reads go.mod (https://go.dev/ref/mod#go-mod-file). */

/** The paths of the modules that the module's own code requires. */
export function directRequirements(text: string): string[] {
  const modules: string[] = [];
  let block: string[] = [];
  for (const line of text.match(/.+/g) ?? []) {
    const [code = '', comment = ''] = line.split('//', 2);
    const [directive = '', operand] = [...block, ...(code.match(/[()]|[^\s()"`]+/g) ?? [])];
    if (code.includes(')')) block = [];
    else if (operand === '(') block = [directive];
    else if (directive === 'require' && operand && !/^\s*indirect\b/.test(comment)) modules.push(operand);
  }
  return modules;
}

/** The path with which the imports of the module's own packages begin. */
export const modulePath = (text: string): string =>
  /^[ \t]*module[\s("`]{1,16}([\w.~-]+(?:\/[\w.~-]+)*)/m.exec(text)?.[1] ?? '';
