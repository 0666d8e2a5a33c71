import { testModule } from '../support/test-module.ts';

testModule(import.meta.filename);
