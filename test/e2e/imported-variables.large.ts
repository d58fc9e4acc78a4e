/** Imported env files, with `docker compose config` as the truth. No cluster takes part. */
import path from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';

import { originOf } from '../../src/operations/stacks/check-variables.ts';
import { chooseVariables } from '../../src/operations/stacks/rollback-variables.ts';
import { buildStack, withImages } from '../../src/operations/stacks/stack-file.ts';
import { EMPTY_STORE, editStore, valuesOf } from '../../src/planning/variables/store.ts';
import { ImportedProject } from './imported-project.ts';
import { skipReason } from './stage.ts';

const NAMES = ['A', 'B', 'C', 'D'];
const RANDOM_FILES = ['.env', 'web.env', 'conf/db.env', 'part/.env'];

/** Every place where Compose reads a variable or an env file. */
const PROJECT = {
  'compose.yaml': {
    include: ['part/compose.yaml'],
    services: {
      web: {
        image: 'web:${TAG}',
        build: { context: '.', args: ['A', 'X=${B-none}'] },
        command: ['run', '${A:-default}', '$B', '${C:+yes}', '${D:-${A}}', '$$A'],
        entrypoint: 'start --tag ${TAG:?}',
        healthcheck: { test: 'check ${C}' },
        labels: { a: '${A}' },
        ports: ['${PORT}:80'],
        deploy: { replicas: '${TAG}', labels: ['d=${D}'] },
        env_file: ['web.env', { path: 'missing.env', required: false }],
        volumes: ['./web.env:/app/.env:ro', 'data:/data/${TAG}'],
        secrets: ['key'],
        configs: ['inline'],
      },
      db: { extends: { file: 'base.yaml', service: 'base' }, env_file: '${DB_FILE:-none.env}' },
      worker: { image: 'web', env_file: '${PWD}/.env', profiles: ['jobs'] },
    },
    volumes: { data: { name: 'data-${TAG}' } },
    secrets: { key: { environment: 'A' } },
    configs: { inline: { content: 'b=${B}' } },
  },
  'base.yaml': { services: { base: { image: 'db', environment: { OWN: '${A-unset}', TAG: null } } } },
  'part/compose.yaml': { services: { part: { image: 'part', command: ['$A', '$B', '$C', '$D'] } } },
};
const SETTINGS = 'TAG=2\nPORT=8080\nCOMPOSE_PROFILES=jobs\nDB_FILE=conf/db.env\n';

const textOf = (...pieces) => fc.array(fc.constantFrom(...pieces), { maxLength: 3 }).map((all) => all.join(''));
const PIECES = ['x', 'ü', '-#', '$$', '=:', '${A-}', '${B-}/', '${C:-d}', '${D:+y}', '${A:-${B-}}'];
const statement = fc.record({
  name: fc.constantFrom(...NAMES),
  before: fc.constantFrom('', 'export ', '  ', "# it's $A\n\n"),
  separator: fc.constantFrom('=', ' = ', ': '),
  value: fc.oneof(
    textOf(...PIECES),
    textOf(...PIECES).map((text) => `v${text} # $A`),
    textOf(...PIECES, '\\"', '\\$A', '\\n', '\nB=1', ' # ').map((text) => `"${text}"`),
    textOf(...PIECES, '"', '\nC=1').map((text) => `'${text}' # note`),
  ),
});
const history = fc.record({
  files: fc.record(
    Object.fromEntries(RANDOM_FILES.map((file) => [file, fc.array(statement, { minLength: 2, maxLength: 5 })])),
  ),
  edit: fc.record({ file: fc.constantFrom(...RANDOM_FILES), value: fc.option(textOf('new', '$A', ' #', '"', '\n')) }),
  shell: fc.dictionary(fc.constantFrom(...NAMES), fc.constant('shell'), { maxKeys: 1 }),
});

function render(files) {
  const lineOf = ({ before, name, separator, value }) => `${before}${name}${separator}${value}\n`;
  const start = (file) => (file === '.env' ? SETTINGS : 'KEPT=1\n');
  return Object.fromEntries(RANDOM_FILES.map((file) => [file, start(file) + files[file].map(lineOf).join('')]));
}

/** The checkout then has other values in one file, and lacks the rest. */
async function expectSameMeaning(project, files) {
  project.write(render(files));
  const truth = project.truth();
  project.write({ ...Object.fromEntries(RANDOM_FILES.map((file) => [file, null])), '.env': 'A=dev\nB=dev\nC=dev' });

  const { loaded } = await project.load();
  expect(loaded.project).toEqual(truth);
  expect((loaded.variables.A ?? 'unset').split('$').join('$$')).toBe(truth.services.db.environment.OWN);
  return loaded;
}

const oneService = (web, files = {}) =>
  new ImportedProject({ 'compose.yaml': { services: { web: { image: 'web', ...web } } }, ...files });
const environmentOf = async (project) => (await project.load()).loaded.project.services.web.environment;

describe.skipIf(skipReason !== null)('imported env files', () => {
  test('mean what they meant on the disk, and set acts like an edit of the file', async () => {
    const property = fc.property(history, async ({ files, edit, shell }) => {
      using project = new ImportedProject({ ...PROJECT, ...render(files) });
      await project.import(...RANDOM_FILES);
      const { read } = await expectSameMeaning(project, files);
      expect(String(read(path.join(project.folder, 'web.env'))[0].content)).toBe(render(files)['web.env']);

      const [{ name }] = files[edit.file];
      const edited = files[edit.file]
        .filter((one) => one.name !== name || edit.value !== null)
        .map((one) => (one.name === name ? { ...one, value: `'${edit.value}'` } : one));
      project.shell = shell;
      await project.set({ [name]: edit.value }, edit.file);
      await expectSameMeaning(project, { ...files, [edit.file]: edited });
    });
    await fc.assert(property, { seed: 1, numRuns: 12, endOnFailure: true });
  });

  test('can refer to an earlier env file of the service', async () => {
    using project = oneService({ env_file: ['db.env', 'app.env'] }, { 'db.env': 'PW=a', 'app.env': 'URL=pg://${PW}' });
    await project.import('app.env', 'db.env');
    await project.set({ PW: 'b' });
    expect(await environmentOf(project)).toEqual({ PW: 'b', URL: 'pg://b' });
    await expect(project.set({ NEW: '1' })).rejects.toMatchObject({ code: 'usage' });
  });

  test("name the shell's overrides, and read none of its other variables", async () => {
    using project = oneService({ environment: ['PW', 'URL'] }, { 'live.env': 'PW=live\nURL=pg://${PW}${TOKEN-}' });
    project.shell = { PW: 'dev' };
    await project.import('live.env');
    expect(valuesOf(project.store).get('URL')).toBe('pg://live');

    project.shell.TOKEN = 'private';
    const { loaded, sources } = await project.load();
    expect(loaded.project.services.web.environment).toEqual({ PW: 'dev', URL: 'pg://dev' });
    expect(sources).toContain("the shell's PW");
    expect(project.messages.join('\n')).toMatch(/instead of the stored one for PW.*do not take TOKEN/s);
  });

  test('win over the local .env while the stack stores none', async () => {
    const files = { '.env': 'PW=dev\nTAG=1', '.env.production': 'PW=live' };
    using project = oneService({ env_file: '.env.production', environment: { URL: '$PW/$TAG' } }, files);
    await project.import('.env.production');

    expect(await environmentOf(project)).toEqual({ PW: 'live', URL: 'live/1' });
    expect(project.messages.join('\n')).toMatch(/takes PW from the stored.*TAG comes from this computer/s);
  });

  test("keep belt 0.6's values literal, and update its copies", async () => {
    const web = { env_file: 'live.env', environment: { COPY: '$PW', PRICE: '$PRICE' } };
    using project = oneService(web, { 'live.env': 'PW=new\nURL=$PW' });
    project.store = editStore(EMPTY_STORE, { values: new Map(Object.entries({ PW: 'old', PRICE: '$PW' })) });
    await project.import('live.env');
    expect(await environmentOf(project)).toEqual({ PW: 'new', URL: 'new', COPY: 'new', PRICE: '$$PW' });
  });

  test('keep quotes and dollars with format: raw, and apply to label_file', async () => {
    const files = { 'raw.env': 'A="x $y\nB=1', labels: 'tier=web' };
    using project = oneService({ env_file: [{ path: 'raw.env', format: 'raw' }], label_file: 'labels' }, files);
    await project.import('raw.env', 'labels');
    await project.set({ B: "it's $5", tier: 'db' });

    const { loaded } = await project.load();
    project.write({ 'raw.env': `A="x $y\nB=it's $5`, labels: 'tier=db' });
    expect(loaded.project).toEqual(project.truth());
  });

  test.each(['PW="secret\nB=2\n', 'PW=secret${x', 'secret+secret/', 'secret secret=1', 'PW=x${secret:?secret}'])(
    'report only the line of %j',
    async (line) => {
      using project = oneService({}, { '.env': `A=1\n${line}` });
      for (const act of [() => project.import('.env'), () => project.load()]) {
        const error = await act().catch((cause) => cause);
        expect(error).toMatchObject({ code: 'config', message: expect.stringContaining('.env, line 2') });
        expect(error.message).not.toContain('secret');
      }
    },
  );

  test('may have the encoding of a Windows shell', async () => {
    using project = oneService({}, { 'live.env': Buffer.from('\ufeffA=ü\r\nB="2"\r\n', 'utf16le') });
    await project.import('live.env');
    expect(Object.fromEntries(valuesOf(project.store))).toEqual({ A: 'ü', B: '2' });
  });

  test('are reported before a build can copy them', async () => {
    using project = oneService({ build: '.' }, { production: 'A=1', '.dockerignore': '.env' });
    await project.import('production');
    project.write({ '.dockerignore': 'production', 'production.bak': 'A=1' });
    await project.load();
    project.write({ '.dockerignore': 'production*' });
    await project.load();

    expect(project.messages).toEqual([
      expect.stringContaining('in production into'),
      expect.stringContaining('in production.bak into'),
    ]);
  });

  test('give a rollback with the current values what a deployment of the old files would have', async () => {
    const web = {
      image: 'web',
      command: 'serve --password ${PW}',
      healthcheck: { test: 'ping $PW', retries: 2 },
      environment: { DB: '$URL', OWN: 'literal' },
      labels: ['auth=$PW'],
      env_file: 'web.env',
      volumes: ['./web.env:/app/.env:ro'],
      secrets: ['key'],
      configs: ['inline'],
    };
    const objects = { secrets: { key: { environment: 'PW' } }, configs: { inline: { content: 'pw=$PW' } } };
    using project = new ImportedProject({
      'compose.yaml': { services: { web, other: { image: 'other' } }, ...objects },
      '.env': 'PW=old\nURL=pg://$PW',
      'web.env': 'API=old\nOWN=old',
    });
    const key = Buffer.alloc(32);
    const release = async () => {
      const source = await project.load();
      return project.run(async (ws) => {
        const built = await buildStack(ws, source.loaded, key);
        return { ...built, number: 1, file: withImages(built.file, new Map()), origin: originOf(ws, source, built) };
      });
    };
    await project.import('.env', 'web.env');
    const target = JSON.parse(JSON.stringify(await release()));
    await project.set({ PW: 'n$w', API: 'a$b', OWN: 'new' });
    const rollBack = () =>
      project.run((ws) => chooseVariables(ws, { target, store: project.store, readKey: async () => key }));

    await expect(rollBack()).rejects.toThrow('since release 1: API, OWN, PW, URL');

    project.answer = true;
    const current = await rollBack();
    const expected = await release();
    const contentsOf = ({ objects }) =>
      new Map(objects.map(({ name, content }) => [name, String(Buffer.from(content))]));
    expect(current.file).toEqual(expected.file);
    expect(contentsOf(current)).toEqual(contentsOf(expected));
  });
});
