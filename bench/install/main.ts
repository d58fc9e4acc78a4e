/** Times the README's install with an empty npm cache, in turns with an earlier commit. See README.md. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

import { measureCommand, row } from '../lines/measure-command.ts';
import { describeRatios } from '../ratios.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const { values } = parseArgs({ options: { rounds: { type: 'string', default: '3' }, baseline: { type: 'string' } } });
const run = (program, ...args) => execFileSync(program, args, { encoding: 'utf8' }).trim();

async function install(revision: string): Promise<number> {
  const cwd = mkdtempSync(`${tmpdir()}/belt-bench-install-`);
  try {
    run('git', 'clone', '--quiet', '--no-checkout', ROOT, `${cwd}/clone`);
    run('git', '-C', `${cwd}/clone`, 'checkout', '-qB', 'install', run('git', '-C', ROOT, 'rev-parse', revision));
    const env = { ...process.env, npm_config_cache: `${cwd}/cache` };
    const command = [
      'npm',
      'install',
      '--global',
      '--allow-git=root',
      '--prefix',
      `${cwd}/prefix`,
      `git+file://${cwd}/clone`,
    ];
    const { wallMs, cpuMs } = await measureCommand(command, { cwd, env });
    const cacheMb = Number.parseInt(run('du', '-sm', `${cwd}/cache`), 10);
    const times = [`${(wallMs / 1000).toFixed(1)} s`, `CPU ${(cpuMs / 1000).toFixed(1)} s`];
    row(run(`${cwd}/prefix/bin/belt`, '--version'), ...times, `cache ${cacheMb} MB`);
    return wallMs;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

const ratios: number[] = [];
for (let round = 0; round < Number(values.rounds); round += 1) {
  const own = await install('HEAD');
  if (values.baseline !== undefined) ratios.push(own / (await install(values.baseline)));
}
if (values.baseline !== undefined) console.log(`install: ${describeRatios(ratios, values.baseline)}`);
