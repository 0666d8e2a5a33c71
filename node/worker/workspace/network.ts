/** Sets up network access for a run that overrides the node's default. */
import { NEEDS_SANDBOX } from '../../code/environments/proxy/build-network.ts';
import { notStarted } from '../process/launch.ts';
import { PREPARED, type StepFactory } from './step.ts';

export const networkStep: StepFactory = (run, { isolator, functions }) => {
  const { owner } = run;
  const isBuild = run.job.kind === 'build';
  if (!isBuild && run.process.network === undefined) return null;
  let endGuard: (() => void) | undefined;
  return {
    async prepare(plan) {
      const proxy = isBuild ? functions().buildProxy.use() : 'off';
      if (proxy === 'required' && !isolator.sandboxed) return notStarted(NEEDS_SANDBOX);
      // A build without network access gets a proxy from the build step.
      const network = isBuild ? proxy === 'off' || !isolator.sandboxed : run.process.network === true;
      if (!network && !isolator.sandboxed)
        return notStarted(
          'the function must run without network access, but this node has no sandbox to enforce that; start the node with --sandbox on, or remove the network setting',
        );
      if (network && !isBuild && !isolator.allowsNetwork)
        return notStarted(
          'the function needs network access, which this node does not allow; start the node with --allow-network',
        );
      plan.access.network = network;
      if (network && owner === null) endGuard = functions().guardLoopback();
      return PREPARED;
    },
    cleanup: () => endGuard?.(),
  };
};
