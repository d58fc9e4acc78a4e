/** A project with stored variables, as the real Compose reads it. No cluster takes part. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { on } from '../../src/library/call.ts';
import { readEnvFiles, readVariables } from '../../src/operations/stacks/compose-probe.ts';
import { withImports } from '../../src/operations/stacks/edit-variables.ts';
import { loadProject, projectName } from '../../src/operations/stacks/load-project.ts';
import { buildStack } from '../../src/operations/stacks/stack-file.ts';
import { projectCommit } from '../../src/operations/stacks/project-commit.ts';
import { unescaped } from '../../src/planning/stacks/compose.ts';
import { EMPTY_STORE, editStore } from '../../src/planning/variables/store.ts';
import { skipReason } from './stage.ts';

const WEB = { image: 'web', env_file: '.env' };

describe.skipIf(skipReason !== null)('a project with stored variables', () => {
  let root;
  let folder;
  let warnings;

  beforeEach(() => {
    root = realpathSync(mkdtempSync(path.join(tmpdir(), 'belt-variables-')));
    folder = path.join(root, 'shop');
    warnings = [];
    mkdirSync(folder);
  });
  afterEach(() => rmSync(root, { recursive: true }));

  function write(name, content) {
    const file = path.join(folder, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content));
  }

  function run(act, { env = {}, choose = undefined } = {}) {
    const listener = { tell: ({ message }) => warnings.push(message), choose };
    return on({ folder, env: { ...process.env, PWD: folder, ...env }, listener }, 'stack config', act);
  }

  function load(values, { request = {}, answers = {}, override = undefined, variables = undefined, ...place } = {}) {
    const store = editStore(EMPTY_STORE, { values: new Map(Object.entries(values)), answers });
    const compose = { name: undefined, files: [], envFiles: [], profiles: [], ...request };
    return run(
      (ws) => loadProject(ws, compose, { storeOf: async () => store, asks: true, override, variables }),
      place,
    );
  }

  const environmentOf = ({ loaded }, service = 'web') =>
    Object.fromEntries(
      Object.entries(loaded.project.services[service].environment).map(([key, value]) => [key, unescaped(value)]),
    );

  test('gives any value to env_file, interpolation and secrets unchanged', async () => {
    const texts = ['', ' a ', 'a # b', '$HOME', '${X}', '$$', "it's", '"', '\\', 'a\\', '\\n', '\\$', '\\"', '\\0101'];
    const values = Object.fromEntries(
      [...texts, 'a\nb\r\n', '\t', 'ü€😀', '`id`', "'$\\\n"].map((text, at) => [`V${at}`, text]),
    );
    const environment = Object.fromEntries(Object.keys(values).map((name) => [name, `\${${name}}`]));
    const services = { web: WEB, other: { image: 'web', environment, secrets: ['key'] } };
    write('compose.yaml', { services, secrets: { key: { environment: 'V18' } } });

    const project = await load(values);
    expect(environmentOf(project)).toEqual(values);
    expect(environmentOf(project, 'other')).toEqual(values);
    expect(project.loaded.variables).toEqual({ V18: values.V18 });
  });

  test("replaces the developer's .env wherever a file refers to it", async () => {
    write('.env', 'PASSWORD=dev\nDEBUG=1\nCOMPOSE_PROFILES=dev\nCOMPOSE_FILE=compose.yaml:dev.yaml');
    write('dev.yaml', { services: { mail: { image: 'mail' } } });
    write('../shared.env', 'SHARED=1');
    write('parts/worker.yaml', { services: { worker: { ...WEB, env_file: '../.env', build: '.' } } });
    const services = {
      web: { ...WEB, env_file: ['../shared.env', '${PWD}/.env'], volumes: ['./.env:/app/.env:ro'] },
      debug: { ...WEB, profiles: ['dev'] },
    };
    write('compose.yaml', { include: ['parts/worker.yaml'], services });

    const project = await load({ PASSWORD: 'live' });
    const { services: read } = project.loaded.project;
    expect(Object.keys(read)).toEqual(['web', 'worker']);
    expect(environmentOf(project)).toEqual({ PASSWORD: 'live', SHARED: '1' });
    expect(environmentOf(project, 'worker')).toEqual({ PASSWORD: 'live' });
    expect(read.worker.build.context).toBe(path.join(folder, 'parts'));
    expect(String(project.loaded.read(read.web.volumes[0].source)[0].content)).toBe('PASSWORD=live\n');
    expect(project.sources).toEqual([
      'compose.yaml',
      'parts/worker.yaml',
      "the stack's stored variables",
      '../shared.env',
    ]);
  });

  test('names a variable that only the local .env has, in the warning and in a refusal', async () => {
    write('.env', 'DOMAIN=shop.test');
    write('compose.yaml', { services: { web: { image: 'web', labels: { 'belt.domain': '${DOMAIN}:3000' } } } });

    const { loaded } = await load({ PASSWORD: 'live' });
    expect(loaded.warnings).toEqual([expect.stringMatching(/"DOMAIN".*stored variables instead of \.env/)]);
    await expect(run((ws) => buildStack(ws, loaded, null))).rejects.toMatchObject({
      code: 'config',
      message: expect.stringMatching(/belt\.domain.*\n.*not set: DOMAIN\n.*stored variables instead of \.env/),
    });
  });

  test('mentions the stored variables in an error only if they may be its cause', async () => {
    const messageFor = (web) => {
      write('compose.yaml', { services: { web } });
      return load({ PASSWORD: 'live' }).catch(({ message }) => message);
    };
    write('.env', 'TAG=1');

    expect(await messageFor({ image: 'web:${TAG:?}' })).toContain('stored variables');
    expect(await messageFor({ image: 'web:${OTHER:?}' })).toContain('stored variables');
    expect(await messageFor({ image: 'web', helthcheck: {} })).toMatch(/helthcheck[^\n]*$/);
  });

  test('replaces a .env above the Compose file, and warns of one that it cannot replace', async () => {
    write('.env', 'PASSWORD=dev');
    write('api/.env', 'API=dev');
    write('deploy/live.yaml', { services: { web: { ...WEB, env_file: ['../.env', '../api/.env'] } } });

    const project = await load({ PASSWORD: 'live' }, { request: { files: ['deploy/live.yaml'] } });
    expect(environmentOf(project)).toEqual({ PASSWORD: 'live', API: 'dev' });
    expect(warnings).toEqual([expect.stringContaining("this computer's api/.env")]);
  });

  test('finds its name without a .env, and lets --env-file and a chosen shell win', async () => {
    const environment = { A: '${A:?}', B: '${B}', C: '${C}' };
    write('compose.yaml', { name: 'store', services: { web: { ...WEB, environment } } });
    write('more.env', 'B=file-$A\nC=file');
    expect(await run(projectName)).toBe('store');

    const options = { request: { envFiles: ['more.env'] }, env: { C: 'shell' }, variables: 'shell' };
    const project = await load({ A: 'stored', B: 'stored', C: 'stored' }, options);
    expect(environmentOf(project)).toEqual({ A: 'stored', B: 'file-stored', C: 'shell' });
    await expect(load({ B: '1' })).rejects.toThrow(/required variable A.*stored variables/s);
  });

  test('requires an answer if the shell differs from a stored variable', async () => {
    const web = { image: 'web:${TAG}', environment: { PASSWORD: '${PASSWORD}' }, secrets: ['key'] };
    write('compose.yaml', { services: { web }, secrets: { key: { environment: 'PASSWORD' } } });
    const env = { PASSWORD: 'dev', TAG: '7' };
    const valuesOf = async (options) => {
      const { loaded } = await load({ PASSWORD: 'live' }, { env, ...options });
      // A build calls Compose again, with the operator's own shell.
      const again = await run((ws) => readVariables(ws, loaded.request, ['PASSWORD']), { env });
      const { image, environment } = loaded.project.services.web;
      return [image, environment.PASSWORD, loaded.variables.PASSWORD, again.PASSWORD].join();
    };

    await expect(valuesOf({})).rejects.toMatchObject({
      code: 'usage',
      message: expect.stringMatching(/^PASSWORD in your shell differs/),
    });
    expect(await valuesOf({ variables: 'stored' })).toBe('web:7,live,live,live');
    expect(await valuesOf({ choose: async (preference) => preference.default })).toBe('web:7,live,live,live');
    expect(await valuesOf({ variables: 'shell' })).toBe('web:7,dev,dev,dev');
    expect(environmentOf(await load({ PASSWORD: 'dev' }, { env }))).toEqual({ PASSWORD: 'dev' });
  });

  test("checks what the stored value selects, once it replaces the shell's", async () => {
    write('compose.yaml', { services: { web: { image: 'web' } } });
    write('live.yaml', { services: { web: { build: '${X}' } } });
    const options = { env: { COMPOSE_FILE: 'compose.yaml', X: '.' }, variables: 'stored' };
    await expect(load({ COMPOSE_FILE: 'live.yaml', X: '..' }, options)).rejects.toThrow(
      /variable X in .* would select/,
    );
  });

  test('refuses to replace a stored variable with an empty value', async () => {
    write('compose.yaml', { services: { web: { image: 'web', command: '${GIT_DIR}' } } });
    await expect(load({ GIT_DIR: '/repository' })).rejects.toThrow('does not interpolate GIT_DIR');
  });

  test.each([
    ['latin1', '# Site\nA=Café', /\.env, line 2: the value of A is not valid UTF-8/],
    ['utf8', '# Site\rA=1\r', /\.env ends its lines with CR/],
    ['utf16le', '\ufeff# Site\nA=1', /\.env: it is not UTF-8/],
    ['utf8', 'B=pa$word9\nA=$B', /^\.env, line 1: the value of B has a \$(?!.*word9)/s],
  ])('refuses a local %s file that Compose would misread', async (encoding, text, message) => {
    writeFileSync(path.join(folder, '.env'), text, encoding);
    for (const web of [WEB, { image: 'web', command: '${A}' }]) {
      write('compose.yaml', { services: { web } });
      await expect(load({})).rejects.toThrow(message);
    }
  });

  test('accepts a misread variable that the project does not use', async () => {
    writeFileSync(path.join(folder, '.env'), '# Café\nA=1\nB=pa$word9\nC=Café', 'latin1');
    write('compose.yaml', { services: { web: { image: 'web', environment: ['A'] } } });
    expect(environmentOf(await load({}))).toEqual({ A: '1' });
  });

  test('imports a file as Compose reads it', async () => {
    write('.env', 'OTHER=dev');
    write('live.env', `# note\nexport A = 1 # note\nB="x\\ny $A"\nC='$A'\nE=\${OTHER:-none}\nF\n`);

    const values = await run((ws) => readEnvFiles(ws, ['live.env'], new Map()));
    expect(Object.fromEntries(values)).toEqual({ A: '1', B: 'x\ny 1', C: '$A', E: 'none' });

    write('live.env', 'D=pa$word');
    await expect(run((ws) => readEnvFiles(ws, ['live.env'], new Map()))).rejects.toThrow('single quotes');
  });

  test.each([
    ['a build context', { services: { web: { build: '${X}' } } }, '..'],
    ['a repository', { services: { web: { build: { context: '${X}' } } } }, 'git@localhost:a.git'],
    ['a link', { services: { web: { build: './${X}' } } }, 'link'],
    ['a cache', { services: { web: { build: { context: '.', cache_to: ['${X}'] } } } }, 'type=local,dest=/tmp/a'],
    ['an env file', { services: { web: { image: 'a', env_file: [{ path: '${X}' }] } } }, '/etc/passwd'],
    ['a mount', { services: { web: { image: 'a', volumes: ['${X}:/keys'] } } }, '~/.ssh'],
    ['a relative mount', { services: { web: { image: 'a', volumes: ['.${X}:/keys'] } } }, './.ssh'],
    ['a secret', { services: { web: WEB }, secrets: { key: { file: '${X}/id' } } }, ''],
    [
      'a command',
      { services: { web: WEB }, secrets: { key: { driver: 'exec', driver_opts: { command: '$X' } } } },
      'id',
    ],
    ['an include', { include: ['${X}'], services: { web: WEB } }, 'other.yaml'],
  ])('refuses a stored value that selects %s', async (_what, project, value) => {
    write('compose.yaml', project);
    symlinkSync(root, path.join(folder, 'link'));
    await expect(load({ X: value })).rejects.toThrow(/The stored variable X in .* would select/);
  });

  test('accepts paths inside the project and on the nodes', async () => {
    const volumes = ['${DATA}:/data', './conf/${STAGE}.conf:/conf:ro'];
    write('compose.yaml', { services: { web: { ...WEB, volumes } } });
    write('live.yaml', { services: { web: { user: 'app' } } });

    const values = { DATA: '/srv/data', STAGE: 'live', COMPOSE_FILE: 'compose.yaml:live.yaml', DOCKER_HOST: 'tcp://a' };
    const project = await load(values);
    expect(project.loaded.project.services.web.user).toBe('app');
    expect(environmentOf(project)).toEqual(values);
    await expect(load({ COMPOSE_FILE: '../compose.yaml' })).rejects.toThrow('outside the project');
  });

  test('asks about an override file once, and fails if nobody can answer', async () => {
    write('compose.yaml', { services: { web: { image: 'web' } } });
    write('compose.override.yaml', { services: { web: { user: 'dev' } } });
    const userOf = async (options) => (await load({}, options)).loaded.project.services.web.user;
    const choose = async (preference) => preference.default;

    expect((await load({}, { choose })).answers).toEqual({ override: false });
    expect(await userOf({ choose })).toBeUndefined();
    expect(await userOf({ choose, answers: { override: true } })).toBe('dev');
    expect(await userOf({ override: false, answers: { override: true } })).toBeUndefined();
    expect(await userOf({ choose, request: { files: ['compose.yaml', 'compose.override.yaml'] } })).toBe('dev');
    expect(warnings).toEqual([]);

    await expect(userOf({})).rejects.toMatchObject({ code: 'config', next: expect.stringContaining('--no-override') });
  });

  test('refuses to import a value that is not UTF-8', async () => {
    const file = { path: '.env', title: 'old.env', text: 'PASSWORD=caf\ufffd', isRaw: false, follows: [], sources: [] };
    await expect(run((ws) => withImports(ws, EMPTY_STORE, [file]))).rejects.toThrow('not valid UTF-8');
  });

  test("refuses to import a value with a stray $, unless the server's containers already have it", async () => {
    const file = { path: '.env', title: 'old.env', text: 'PASSWORD=pa$word', isRaw: false, follows: [], sources: [] };
    await expect(run((ws) => withImports(ws, EMPTY_STORE, [file]))).rejects.toThrow('old.env, line 1');

    const store = await run((ws) => withImports(ws, EMPTY_STORE, [{ ...file, isLive: true }]));
    expect(store.variables).toMatchObject([{ name: 'PASSWORD', value: 'pa' }]);
  });

  test('warns if --env-file leaves a service reading .env', async () => {
    write('compose.yaml', { services: { web: WEB } });
    write('.env', 'A=live');
    write('staging.env', 'A=staging');

    await load({}, { request: { envFiles: ['staging.env'] } });
    expect(warnings).toEqual([expect.stringContaining('web, which still reads .env')]);
  });

  test("has a commit only while its files are unchanged, and runs none of the repository's programs", async () => {
    const git = (...args) =>
      execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@b.invalid', ...args], { cwd: folder }).toString();
    const commit = () => run((ws) => projectCommit(ws, folder));
    write('server.js', '1');
    write('.dockerignore', '');
    write('.gitattributes', '* filter=mark');
    git('init', '-q');
    git('add', '.');
    git('commit', '-qm', 'first');
    for (const key of ['filter.mark.clean', 'core.fsmonitor']) git('config', key, `touch ${root}/ran; cat`);

    write('.dockerignore', '.belt');
    expect(await commit()).toBe(git('rev-parse', 'HEAD').trim());
    write('new.js', '1');
    expect(await commit()).toBeUndefined();
    rmSync(path.join(folder, 'new.js'));
    write('server.js', '2');
    expect(await commit()).toBeUndefined();
    expect(existsSync(`${root}/ran`)).toBe(false);
  });
});
