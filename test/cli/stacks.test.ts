/** The stack, service and image commands where there is no engine. A script stands in for the Docker CLI. */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';

import { type Stage, stage } from './line.ts';

function withDocker(script: string | null): Stage {
  const fixture = stage();
  fixture.env['PATH'] = path.join(fixture.folder, 'bin');
  mkdirSync(fixture.env['PATH']);
  if (script !== null)
    writeFileSync(path.join(fixture.folder, 'bin/docker'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return fixture;
}

test('commands that need an engine refuse the local driver and suggest -d docker', async () => {
  using fixture = withDocker(null);
  await fixture.belt('create', '512mb', 'mg0');
  const lines = [
    ...['deploy', 'stack ls', 'stack ps shop', 'stack history shop', 'stack rollback shop', 'stack rm --yes shop'],
    ...[
      'service ls',
      'service logs web',
      'service exec web -- true',
      'service run web -- true',
      'service forward web 80',
      'service restart web',
      'image push web',
      'image ls',
      'image prune --yes',
    ],
  ];
  for (const line of lines)
    expect((await fixture.belt(...line.split(' '))).stderr, line).toMatch(/cannot run containers.*-d docker/s);
});

describe('stack config', () => {
  test.each([
    ['Docker is missing', null, /requires the Docker CLI.*https:\/\/docs\.docker\.com/s],
    ['Compose is missing', 'exit 1', /requires Docker Compose 2.*Install the docker-compose package/s],
    [
      'there is no file',
      '[ "$2" = version ] || { echo no configuration file provided >&2; exit 1; }',
      /belt stack init/,
    ],
    ['the file is invalid', '[ "$2" = version ] || { echo bad port >&2; exit 1; }', /rejected the project: bad port/],
    ['the output is not JSON', 'echo name: shop', /Unexpected output/],
  ])('explains that %s', async (_what, script, message) => {
    using fixture = withDocker(script);
    const { exit, stdout, stderr } = await fixture.belt('stack', 'config');
    expect([exit === 0, stdout, stderr]).toEqual([false, '', expect.stringMatching(message)]);
  });

  test('refuses a mount option that Compose drops', async () => {
    const volumes = [{ type: 'bind', source: '/srv', target: '/d' }];
    const project = JSON.stringify({ name: 'shop', services: { web: { image: 'nginx', volumes } } });
    using fixture = withDocker(`echo ${JSON.stringify(project)}`);
    writeFileSync(path.join(fixture.folder, 'compose.yaml'), 'services: { web: { volumes: ["/srv:/d:readonly"] } }');
    const { exit, stderr } = await fixture.belt('stack', 'config');
    expect([exit === 0, stderr]).toEqual([false, expect.stringContaining('unknown option readonly')]);
  });

  test("needs no cluster, and tells the project's files from those of the nodes", async () => {
    const volumes = ['$PWD/site.conf', '/var/log'].map((source, i) => ({ type: 'bind', source, target: `/m${i}` }));
    const project = JSON.stringify({ name: 'shop', services: { web: { image: 'nginx', volumes } } });
    using fixture = withDocker(`echo ${JSON.stringify(project)}`);
    writeFileSync(path.join(fixture.folder, 'site.conf'), 'listen 80');
    const { exit, stdout } = await fixture.belt('stack', 'config');
    expect([exit, stdout]).toEqual([0, expect.stringMatching(/source: \/var\/log.*name: shop_m0_[0-9a-f]{16}/s)]);
    expect(stdout).not.toContain(fixture.folder);
  });
});

describe('stack init', () => {
  test('creates random secrets that only their owner can read and Git ignores', async () => {
    using fixture = stage();
    const values: string[] = [];
    for (const dir of ['one', 'two']) {
      expect((await fixture.belt('stack', 'init', 'wordpress', dir)).stderr).toContain(`cd ${dir} && belt deploy`);
      const folder = path.join(fixture.folder, dir, 'secrets');
      expect(readFileSync(path.join(folder, '../.gitignore'), 'utf8')).toBe('/secrets\n');
      for (const name of readdirSync(folder)) {
        expect(statSync(path.join(folder, name)).mode & 0o777).toBe(0o600);
        values.push(readFileSync(path.join(folder, name), 'utf8'));
      }
    }
    expect(values[0]).toMatch(/^[\w-]{32}$/);
    expect([...new Set(values)]).toEqual(values);
  });

  test.each(['portainer', 'monitoring'])('%s publishes no login', async (template) => {
    using fixture = stage();
    await fixture.belt('stack', 'init', template, '.');
    expect(readFileSync(path.join(fixture.folder, 'compose.yaml'), 'utf8')).not.toMatch(/^ +ports:/m);
  });

  test('writes nothing if one of its files exists', async () => {
    using fixture = stage();
    writeFileSync(path.join(fixture.folder, 'README.md'), 'mine');
    const { exit, stderr } = await fixture.belt('stack', 'init', 'wordpress', '.');
    expect([exit, stderr]).toEqual([2, expect.stringContaining('already contains README.md')]);
    expect([readdirSync(fixture.folder), readFileSync(path.join(fixture.folder, 'README.md'), 'utf8')]).toEqual([
      ['README.md'],
      'mine',
    ]);
  });

  test("extends the .dockerignore that belt wrote for a cluster, but not a user's", async () => {
    using fixture = stage();
    const file = path.join(fixture.folder, '.dockerignore');
    await fixture.belt('create', '512mb', 'mg0');
    const own = readFileSync(file, 'utf8');

    writeFileSync(file, `${own}logs\n`);
    expect((await fixture.belt('stack', 'init', 'hello', '.')).stderr).toContain('already contains .dockerignore');

    writeFileSync(file, own);
    expect((await fixture.belt('stack', 'init', 'hello', '.')).exit).toBe(0);
    expect(readFileSync(file, 'utf8')).toBe(`*\n!runtime\n!*.mjs\n${own}`);
  });

  test('suggests the closest template', async () => {
    using fixture = stage();
    expect((await fixture.belt('stack', 'init', 'wordpres')).stderr).toContain('next: belt stack init wordpress');
  });
});
