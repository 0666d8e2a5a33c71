/**
 * This module is preloaded into a test process. It applies the edit in FSCHED_MUTANT while the target module loads, so
 * no file on disk changes.
 */
import { registerHooks } from 'node:module';

const { url: target, start, end, replacement } = JSON.parse(process.env.FSCHED_MUTANT ?? '{}');

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    if (url !== target) return loaded;
    const source = Buffer.from(loaded.source as Uint8Array).toString();
    return { ...loaded, source: source.slice(0, start) + replacement + source.slice(end) };
  },
});
