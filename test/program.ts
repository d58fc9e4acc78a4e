/** The belt that tests start as a process: the build of `scripts/test.ts` if there is one, otherwise the sources. */
import path from 'node:path';

const root = path.dirname(import.meta.dirname);
const build = process.env['BELT_TEST_BUILD'];

export const SOURCE_MAIN = path.join(root, 'src/cli/main.ts');
export const SOURCE_BELT = path.join(root, 'bin/belt');

/** The file to pass to Node.js. */
export const MAIN = build ? path.join(build, 'dist/belt.cjs') : SOURCE_MAIN;
/** The executable. */
export const BELT = build ? path.join(build, 'bin/belt') : SOURCE_BELT;
