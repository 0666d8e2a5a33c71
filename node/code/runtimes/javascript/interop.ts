/**
 * Node gives an `import` the whole `exports` of a CommonJS file as its default, also if that file was compiled from an
 * ES module. The modules that are generated here give TypeScript the exports that its source declares. Pure.
 */

/** The query parameter by which a facade imports the compiled file, whose URL it has taken. */
export const COMPILED = 'fsched-commonjs';

/**
 * Returns the URL of a module whose `import()` gives what a static import of `url` gives in TypeScript that runs as
 * CommonJS. It exports `then`, so that the result can have names which only running the file reveals.
 */
export function dynamicImportOf(url: string): string {
  const source = `import * as loaded from ${JSON.stringify(url)};
    const all = loaded[${url.endsWith('.json') ? "'default'" : "'module.exports'"}];
    const hasDefault = all?.__esModule && 'default' in all;
    const result = all === undefined ? loaded : hasDefault ? all : { __proto__: Object(all), ...all, default: all };
    export const then = (resolve) => resolve(result);`;
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

/** Returns the source that an ES module imports in place of a `.ts` file with a default export that runs as CommonJS. */
export function facadeOf(url: string, compiled: string): string | undefined {
  const inner = new URL(url);
  if (!/\.tsx?$/.test(inner.pathname) || inner.searchParams.has(COMPILED)) return undefined;
  if (!compiled.includes('__esModule') || !compiled.includes('default')) return undefined;
  inner.searchParams.set(COMPILED, '');
  const specifier = JSON.stringify(inner.href);
  return `import all from ${specifier}; export * from ${specifier};
    export default all?.__esModule && 'default' in all ? all.default : all;`;
}
