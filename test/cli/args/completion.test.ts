/** What a Tab is answered with, and that each shell's script hands it on. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, expect, test } from 'vitest';

import { ALL_COMMANDS } from '../../../src/cli/commands.ts';
import { type KnownNames, completionsFor } from '../../../src/cli/args/completion.ts';
import { COMPLETION_SCRIPTS } from '../../../src/cli/args/completion-scripts.ts';
import { stage } from '../line.ts';

const NAMES: KnownNames = {
  clusters: ['blue', 'default'],
  drivers: ['docker', 'ec2', 'local'],
  machinesOf: (cluster) => (cluster === 'blue' ? ['b1'] : ['mg0', 'node1', 'node2']),
  rangesOf: (cluster) => (cluster === 'blue' ? [] : ['node[1:2]']),
  regionsOf: () => ['nyc3', 'sgp1'],
};

test.each<[typed: string[], offered: string]>([
  [['sw'], 'swarm'],
  [['swarm', 'rebu'], 'rebuild'],
  [['--cluster', 'blue', 'sw'], 'swarm'],
  [['--json', '-d', 'ec2', 'swarm', 'rebu'], 'rebuild'],
  [['--json', 'certs', 'ro'], 'rotate'],
  [['swarm', '--json', 'rebu'], 'rebuild'],
  [['--cluster', 'sw'], ''],
  [['ls', 'sw'], ''],
  [['help', 'swarm', 'rebu'], 'rebuild'],
  [['status', '--wa'], '--wait'],
  [['ls', '--pro'], '--progress'],
  [['--dr'], '--driver'],
  [['-d', ''], 'docker ec2 local'],
  [['--driver=e'], '--driver=ec2'],
  [['--driver', '=', 'e'], 'ec2'],
  [['ls', '--cluster', ''], 'blue default'],
  [['cluster', 'use', ''], 'blue default'],
  [['cluster', 'new', ''], ''],
  [['--progress', 'j'], 'json'],
  [['ls', 'no'], 'node1 node2 node[1:2]'],
  [['ls', '--cluster', 'blue', ''], 'b1'],
  [['status', '--wait', 'active=1', 'm'], 'mg0'],
  [['ls', 'mg0,node'], 'mg0,node1 mg0,node2 mg0,node[1:2]'],
  [['swarm', 'join', 'mg0', 'no'], 'node1 node2 node[1:2]'],
  [['resize', 'node1', 'no'], 'node1 node2 node[1:2]'],
  [['swarm', 'replace', 'no'], 'node1 node2'],
  [['create', '1gb', 'x', '--region', 's'], 'sgp1'],
  [['create', '1gb', 'x', '--region=sgp1,n'], '--region=sgp1,nyc3'],
  [['--host', 'mg0,no'], 'mg0,node1 mg0,node2 mg0,node[1:2]'],
  [['swarm', 'availability', 'd'], 'drain'],
  [['cp', 'mg'], 'mg0:'],
  [['create', '51'], '512mb'],
  [['create', '512mb', 'no'], ''],
  [['snapshot', 'l'], 'ls'],
  [['snapshot', 'n'], 'node1 node2 node[1:2]'],
  [['exec', 'node1', '--', 'no'], ''],
  [['ssh', 'node1', 'no'], ''],
  [['docker', '--h'], ''],
  [['completion', 'z'], 'zsh'],
])('belt %j', async (typed, offered) => {
  expect((await completionsFor(typed, ALL_COMMANDS, NAMES)).map(({ word }) => word).join(' ')).toBe(offered);
});

test('reads what is remembered here, and is silent where nothing can be', async () => {
  using here = stage();
  const words = async (...typed: string[]) => (await here.belt('completion', 'words', '--', ...typed)).stdout;
  expect(await words('ls', '')).toBe('');
  await here.belt('create', '512mb', 'node[1:2]');
  expect([await words('ls', 'no'), await words('use', '')]).toEqual(['node1\t\nnode2\t\nnode[1:2]\t\n', 'default\t\n']);
  expect(await words('--cluster', 'gone', 'ls', 'no')).toBe('');
  expect(await words('swarm', 'rebu')).toBe('rebuild\tRecover from quorum loss using a surviving manager\n');
});

/** Answers as belt does, with the words it was asked about. */
const BELT = `belt() { [ "$*" = 'completion words -- ls no' ] && printf 'node1\\t\\nnode2\\ta *\\n'; }`;

describe.skipIf(!existsSync('/bin/bash'))('bash', () => {
  test('offers them', () => {
    const script = `complete() { :; }\n${BELT}\n${COMPLETION_SCRIPTS.bash}\nCOMP_WORDS=(belt ls no); COMP_CWORD=2; _belt; echo "\${COMPREPLY[*]}"`;
    const { stdout, stderr } = spawnSync('/bin/bash', ['-c', script], { encoding: 'utf8' });
    expect([stdout, stderr]).toEqual(['node1 node2\n', '']);
  });
});

describe.skipIf(!existsSync('/usr/bin/zsh'))('zsh', () => {
  test.each([
    ['ls no', '-- node1 node2'],
    ['cp ./fi', 'files'],
  ])('offers them, or files: %s', (typed, offered) => {
    const stubs = `compdef() { :; }; _files() { print files; }; compadd() { print -r -- "$@"; }`;
    const script = `${stubs}\n${BELT}\n${COMPLETION_SCRIPTS.zsh}\nwords=(belt ${typed}); CURRENT=3; _belt`;
    const { stdout, stderr } = spawnSync('/usr/bin/zsh', ['-f', '-c', script], { encoding: 'utf8' });
    expect([stdout.trim(), stderr]).toEqual([offered, '']);
  });
});

/** Answers as belt does, and says what it was run with otherwise. */
const STUB = `#!/bin/sh
[ "$1 $2" = 'completion words' ] || { echo "ran <$*>"; exit; }
[ "$*" = 'completion words -- ls no' ] && printf 'node1\\ta machine *\\n'
`;
const INTERACTIVE = {
  bash: ['/bin/bash', 'bash --norc --noprofile -i'],
  zsh: ['/usr/bin/zsh', 'zsh -f -i'],
  fish: ['/usr/bin/fish', 'fish --no-config -i'],
} as const;

describe.each(Object.entries(INTERACTIVE))('in a real %s at a terminal', (shell, [program, line]) => {
  const hasScript = existsSync('/usr/bin/script');
  test.skipIf(!existsSync(program) || !hasScript)('a Tab puts the word in', async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'belt-tab-'));
    writeFileSync(path.join(folder, 'belt'), STUB, { mode: 0o755 });
    writeFileSync(path.join(folder, 'rc'), COMPLETION_SCRIPTS[shell as keyof typeof INTERACTIVE]);
    const env = { PATH: `${folder}:/usr/bin:/bin`, HOME: folder, TERM: 'dumb', PS1: 'READY> ' };
    const child = spawn('/usr/bin/script', ['-qec', line, '/dev/null'], { env, cwd: folder, timeout: 50_000 });
    // Each is typed when the shell has shown what comes before it.
    const steps: [shown: RegExp, typed: string][] = [
      [/[>#$]/, '. ./rc; echo LOA""DED\n'],
      [/LOADED/, 'belt ls no\t'],
      [/node1/, '\n'],
      [/ran <[^>]*>/, 'exit\n'],
    ];
    let said = '';
    let last = '';
    child.stdout.on('data', (chunk: Buffer) => {
      said += chunk.toString();
      const shown = steps[0]?.[0].exec(said)?.[0];
      if (shown === undefined) return;
      child.stdin.write(steps.shift()?.[1] ?? '');
      last = shown;
      said = '';
    });
    await once(child, 'exit');
    rmSync(folder, { recursive: true, force: true });
    expect(last).toBe('ran <ls node1>');
  });
});
