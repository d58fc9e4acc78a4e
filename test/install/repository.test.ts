/** The repository URL of a packed package. */
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { publicPage } from '../../scripts/repository.ts';

test.each([
  ['https://github.com/a/belt.git', 'https://github.com/a/belt'],
  ['git@github.com:a/belt.git', 'https://github.com/a/belt'],
  ['ssh://git@gitlab.com:22/g/sub/belt', 'https://gitlab.com/g/sub/belt'],
  ['https://user:secret@codeberg.org/a/belt/', 'https://codeberg.org/a/belt'],
  ['/srv/git/belt', null],
  ['file:///srv/git/belt', null],
  ['git@server:a/belt', null],
  ['https://git.internal/a/belt', null],
  ['http://10.0.0.1/a/belt.git', null],
  ['', null],
])('the page of %j is %j', (remote, page) => {
  expect(publicPage(remote)).toBe(page);
});

test('npm pack sets the repository from the Git remote once, and warns if there is no remote', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-pack-'));
  try {
    mkdirSync(path.join(folder, 'scripts'));
    copyFileSync('scripts/repository.ts', path.join(folder, 'scripts/repository.ts'));
    const file = path.join(folder, 'package.json');
    const prepack = `${process.execPath} scripts/repository.ts`;
    writeFileSync(file, JSON.stringify({ name: 'x', version: '1.0.0', type: 'module', scripts: { prepack } }));
    const git = (...words: string[]) => execFileSync('git', ['-C', folder, ...words]);
    const run = (program: string, ...words: string[]) =>
      spawnSync(program, words, { cwd: folder, encoding: 'utf8' }).stderr;
    const check = () => run(process.execPath, 'scripts/repository.ts');
    git('init', '--quiet');
    expect(check()).toContain('package.json has no repository');
    git('remote', 'add', 'origin', 'git@github.com:a/belt.git');
    expect(run('npm', 'pack', '--foreground-scripts')).toContain(
      'repository in package.json to https://github.com/a/belt',
    );
    const packed = execFileSync('tar', ['-xzOf', path.join(folder, 'x-1.0.0.tgz'), 'package/package.json']);
    expect(JSON.parse(packed.toString())).toMatchObject({
      homepage: 'https://github.com/a/belt#readme',
      repository: { type: 'git', url: 'git+https://github.com/a/belt.git' },
      bugs: 'https://github.com/a/belt/issues',
    });
    const written = readFileSync(file, 'utf8');
    git('remote', 'set-url', 'origin', 'git@github.com:fork/belt.git');
    expect(check()).toBe('');
    expect(readFileSync(file, 'utf8')).toBe(written);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
