/** `npm run bench -- NAME [ARGS...]` builds belt, so that no outdated build is measured, and runs `bench/NAME/main.ts`. */
import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import path from 'node:path';

import { becomeNode, listNames } from './run-node.ts';

const [name, ...args] = process.argv.slice(2);
const names = globSync('bench/*/main.ts').map((file) => path.basename(path.dirname(file)));
if (!names.includes(name ?? '')) listNames('bench', names.sort(), name);

execFileSync(process.execPath, ['scripts/build.ts'], { stdio: ['ignore', 2, 2] });
becomeNode([`bench/${name}/main.ts`, ...args]);
