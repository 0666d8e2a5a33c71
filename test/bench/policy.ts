/** `npm run bench:policy` divides one cache among fixed mixes. With `--arrivals` it simulates whole servers. */
import { benchmarkArrivals } from './policy/arrivals.ts';

if (process.argv.includes('--arrivals')) {
  await benchmarkArrivals(process.argv.slice(2)).catch((error: Error) => {
    console.error(error.message);
    process.exitCode = 1;
  });
} else await import('../../predictor/sharing/main.ts');
