import type { Images } from '../../node/code/images/image-store.ts';
import { fail } from '../../protocols/schema/outcome.ts';

const missing = async () => fail({ code: 'MISSING', message: 'this test has no images' } as const);

export const NO_IMAGES: Images = { resolve: missing, inspect: missing, acquire: missing, keep: missing };
