/** Every command gives the same result from any folder. `test/e2e/any-folder.large.ts` adds those that use engines. */
import { compareFolders } from './compare.ts';

compareFolders({ driver: 'local' });
