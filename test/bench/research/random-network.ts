/** The weights from which a training from scratch starts. */
import type { DenseLayer, Network } from '../../../predictor/model/weights-file.ts';
import { normalFrom } from '../../../predictor/random.ts';

/**
 * Returns a network with He initialisation (He et al., 2015), which preserves the signal variance through ReLU layers.
 */
export function randomNetwork(sizes: readonly number[], random: () => number): Network {
  const normal = normalFrom(random);
  return sizes.slice(1).map((outputs, depth): DenseLayer => {
    const inputs = sizes[depth] ?? 0;
    const scale = Math.sqrt(2 / inputs);
    const weights = Float32Array.from({ length: inputs * outputs }, () => scale * normal());
    return { inputs, outputs, weights, bias: new Float32Array(outputs) };
  });
}
