/** Prints the size of the source, and fails above the budget. `npm run check` runs this file. */
import { PRODUCT_FOLDERS, readSources } from './import-graph.ts';

/** In lines. Lower it after a deletion. Raise it only in a commit that says why. */
const BUDGET = 252_000;

const GENERATED = ['client/api.ts'];

const sources = readSources(`{${PRODUCT_FOLDERS}}/**/*.{ts,tsx,mjs,js,py,c,h,java,css,html,sh}`);
for (const file of GENERATED) sources.delete(file);
const lines = sources.values().reduce((sum, text) => sum + text.split('\n').length - 1, 0);
console.log(`The source has ${lines} lines, of a budget of ${BUDGET}.`);
if (lines > BUDGET) {
  console.error('Delete code, or raise the budget in test/size.ts with a commit that says why.');
  process.exitCode = 1;
}
