/**
 * `npm run bench -- NAME [ARGS...]` builds and installs belt, so that no outdated build is measured, and runs
 * `bench/NAME/main.ts`. `BELT` is the installed executable, unless it is set already.
 */
import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import path from 'node:path';

import { becomeNode, listNames } from './run-node.ts';

const [name, ...args] = process.argv.slice(2);
const names = globSync('bench/*/main.ts').map((file) => path.basename(path.dirname(file)));
if (!names.includes(name ?? '')) listNames('bench', names.sort(), name);

const prefix = path.resolve('node_modules/.cache/belt-package');
execFileSync('scripts/install-package.sh', [prefix], { stdio: ['ignore', 2, 2] });
becomeNode([`bench/${name}/main.ts`, ...args], { BELT: process.env['BELT'] ?? path.join(prefix, 'bin/belt') });
