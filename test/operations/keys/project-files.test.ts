import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { protectBuilds, protectProject } from '../../../src/operations/keys/ignore-files.ts';
import { ignoreSecrets, writeSecretFiles } from '../../../src/operations/keys/secret-files.ts';
import { refuseStackWithKeys, screenLocalFiles } from '../../../src/operations/keys/stack-files.ts';
import { stage } from '../../cli/line.ts';
import { project } from './project.ts';

const patterns = (text) => text.split('\n').filter((line) => /^[^#]/.test(line));

test.each(['cluster new shop', 'cluster update region=a', 'create 512mb mg0'])(
  '%s edits .dockerignore and reports it',
  async (command) => {
    using cli = stage();
    writeFileSync(path.join(cli.folder, '.dockerignore'), 'dist');
    expect((await cli.belt(...command.split(' '))).stderr).toMatch(/Added \*\*\/\.belt.*\.dockerignore/);
    expect(patterns(readFileSync(path.join(cli.folder, '.dockerignore'), 'utf8')).slice(0, 2)).toEqual([
      'dist',
      '**/.belt',
    ]);
  },
);

test('excludes exports and operator keys, also before the project has a Dockerfile', async () => {
  using cli = stage();
  cli.env.HOME = cli.folder;
  await cli.belt('cluster', 'new', 'shop');
  const recipient = (await cli.belt('cluster', 'import')).stdout.trim();
  await cli.belt('cluster', 'export', 'bob.age', '--to', recipient);
  await cli.belt('certs', 'operator', 'alice');
  expect(patterns(readFileSync(path.join(cli.folder, '.dockerignore'), 'utf8'))).toEqual(
    expect.arrayContaining(['**/.belt', 'bob.age', expect.stringMatching(/alice.*\/operator\.key$/)]),
  );
});

test.each([
  ['**/.belt\n.belt.yml\n', []],
  ['*\n!src', ['**/.belt', '.belt.yml']],
  ['**/.belt\n.belt.yml\n!**/*.key\n', ['**/.belt', '.belt.yml']],
  ['!.belt.yml\n', ['**/.belt']],
])('completes %j once', async (text, added) => {
  const { ws, at, read, write, told } = await project();
  ws.home.projectFile = at('ops/.belt.yml');
  write('ops/.dockerignore', text);
  protectProject(ws);
  protectProject(ws);
  expect(patterns(read('ops/.dockerignore'))).toEqual([...patterns(text), ...added]);
  expect(told).toHaveLength(Math.min(added.length, 1));
});

test.each(['parent', 'additional'])('protects a %s context, and leaves others alone', async (kind) => {
  const { ws, at, read, write } = await project();
  write('web/Dockerfile', '');
  ignoreSecrets(ws, [at('ops/[old].age'), 's3://backups']);
  const build =
    kind === 'parent'
      ? { context: at('.') }
      : { context: at('web'), additional_contexts: { all: at('.'), base: 'docker-image://base' } };
  protectBuilds(ws, { services: { web: { build }, db: {} } });
  expect(patterns(read('.dockerignore'))).toEqual(['**/.belt', 'ops/?old?.age']);
  expect(existsSync(at('web/.dockerignore'))).toBe(false);
});

test("edits a Dockerfile's own ignore file", async () => {
  const { ws, at, read, write } = await project();
  const files = ['ops/docker/web.dockerignore', 'ops/Dockerfile.dockerignore'];
  for (const file of files) write(file, 'dist\r\n');
  protectBuilds(ws, { services: { web: { build: { context: at('ops'), dockerfile: 'docker/web' } } } });
  for (const file of files) expect(patterns(read(file))).toEqual(['dist\r', '**/.belt\r']);
});

test('does not write through a link to another file', async () => {
  const { ws, at, read, write, told } = await project();
  write('notes', 'mine');
  symlinkSync(at('notes'), at('ops/.dockerignore'));
  protectProject(ws);
  expect([read('notes'), told]).toEqual(['mine', [expect.stringMatching(/^keys_at_risk.*Add \*\*\/\.belt/)]]);
});

test('refuses mounts of a cluster folder, a link to a key and a backup', async () => {
  const { ws, at, write } = await project();
  for (const file of ['ops/saved/data', 'ops/saved.html']) write(file, '');
  symlinkSync(at('ops/.belt/shop/ca.key'), at('link'));
  ignoreSecrets(ws, [at('ops/saved')]);
  const screen = (root, file) => screenLocalFiles(ws.home, at(root), [{ path: file }]);

  expect(screen('ops', '.belt/shop/ssh_key').problem).toContain('ssh_key');
  expect(screen('link', '').problem).toContain('ca.key');
  expect(screen('ops', 'saved/data').problem).toContain('saved/data');
  expect(screen('ops', 'saved.html')).toEqual([{ path: 'saved.html' }]);
  expect(screen('ops/.belt/shop/ca.crt', '')).toEqual([{ path: '' }]);
});

test('names every variable, config and secret that has a key', async () => {
  const { ws, key } = await project();
  const services = { db: {}, web: { environment: { KEY: key('ssh_key') } } };
  const objects = [
    ['config', 'ca.crt'],
    ['config', 'ca.key'],
    ['secret', 'backup.key'],
  ].map(([kind, name]) => ({ kind, name, content: Buffer.from(key(name)) }));
  expect(() => refuseStackWithKeys(ws.home, { name: 'shop', services }, objects)).toThrow(
    /in the settings of service web, config ca.key, secret backup.key$/,
  );
});

/** The files that `git add .` stages in a new repository. */
const staged = (cwd) =>
  execFileSync('sh', ['-c', 'git init -q && git add . && git ls-files -z'], { cwd, encoding: 'utf8' }).split('\0');

test('git stages no secret that a command writes', async () => {
  using cli = stage();
  cli.env.HOME = path.join(cli.folder, 'home');
  cli.cwd = path.join(cli.folder, 'shop');
  for (const folder of [cli.env.HOME, cli.cwd]) mkdirSync(folder);
  await cli.belt('cluster', 'new', 'shop');
  const recipient = (await cli.belt('cluster', 'import')).stdout.trim();

  for (const command of [
    ['certs', 'operator', 'alice'],
    ['certs', 'operator', 'bob', '--out', 'team/#bob [new]'],
    ['cluster', 'export', '.', '--to', recipient, '--name', 'carol'],
    ['stack', 'init', 'portainer'],
  ])
    expect(await cli.belt(...command)).toMatchObject({ exit: 0 });

  expect(staged(cli.cwd).filter((file) => !/^$|ignore$|README|compose/.test(file))).toEqual([]);
  expect(readFileSync(path.join(cli.cwd, 'portainer/.dockerignore'), 'utf8')).toMatch(/^secrets$/m);
});

test('a secret in another repository is private, and ignored there', async () => {
  const { ws, at, read, write } = await project();
  write('other/.gitignore', '*.copy\n!*.copy');
  staged(at('other'));
  writeSecretFiles(ws, { [at('other/config.copy')]: 'token: secret' });

  expect(statSync(at('other/config.copy')).mode & 0o777).toBe(0o600);
  expect(staged(at('other'))).not.toContain('config.copy');
  expect(patterns(read('other/.dockerignore'))).toContain('config.copy');
});
