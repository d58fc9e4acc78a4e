/** `npm run suite -- NAME [ARGS...]` runs one of the slower suites in `test/suites.ts`. */
import { SUITES } from '../test/suites.ts';
import { becomeNode, listNames } from './run-node.ts';

const [name, ...args] = process.argv.slice(2);
const suite = new Map(Object.entries(SUITES)).get(name ?? '') ?? listNames('suite', Object.keys(SUITES), name);

becomeNode([...suite.args, ...args], suite.env);
