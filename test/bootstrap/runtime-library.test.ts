/** The installation of libatomic, in a real `sh` with recorded package managers. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, expect, test } from 'vitest';

import { requireOfferedLibatomic } from '../../src/bootstrap/offered-packages.ts';
import { libatomicBlockers, libatomicScript } from '../../src/bootstrap/runtime-library.ts';
import { engine } from '../../src/bootstrap/steps/engine.ts';
import { renderShell } from '../../src/files/template.ts';
import { ready, wanted } from './ready-machine.ts';

const TOOLS = ['cat', 'grep', 'head', 'mkdir', 'rm', 'sed', 'sort', 'tail', 'tr'];
const INSTALLS = 'case "$*" in *install*) : >"$R/library" ;; esac';

/** Runs the script on a host whose only package manager runs `behavior`. */
function install(manager, { behavior = INSTALLS, hasLibrary = false, proxy } = {}) {
  using root = mkdtempDisposableSync(path.join(tmpdir(), 'belt-libatomic-'));
  const at = (name) => path.join(root.path, name);
  mkdirSync(at('bin'));
  for (const name of TOOLS) symlinkSync(`/usr/bin/${name}`, at(`bin/${name}`));
  writeFileSync(at('calls'), '');
  writeFileSync(at(`bin/${manager}`), `#!/bin/sh\necho "$* $http_proxy" >>"$R/calls"\n${behavior}\n`, { mode: 0o755 });
  if (hasLibrary) writeFileSync(at('library'), '');

  const tools = `say() { :; }\n${renderShell('bootstrap/act.sh')}has_libatomic() { [ -e "$R/library" ]; }\n`;
  const { status, stderr } = spawnSync('/bin/sh', ['-c', tools + libatomicScript(proxy)], {
    env: { PATH: at('bin'), R: root.path, BELT_ROOT: root.path },
    encoding: 'utf8',
  });
  const calls = readFileSync(at('calls'), 'utf8').split('\n');
  return { status, stderr, installs: calls.filter((call) => call.includes('install')).map((call) => call.trim()) };
}

describe('the script', () => {
  test.each([
    ['apt-get', 'libatomic1'],
    ['dnf', 'libatomic'],
    ['yum', 'libatomic'],
    ['zypper', 'libatomic1'],
  ])('has %s install only %s, through machine_proxy', (manager, name) => {
    const { status, installs } = install(manager, { proxy: 'http://proxy:3128' });

    expect(status).toBe(0);
    expect(installs).toEqual([expect.stringMatching(new RegExp(`install (-\\S+ )*${name} http://proxy:3128$`))]);
  });

  test('does not run the package manager on a host that has the library', () => {
    expect(install('apt-get', { hasLibrary: true, behavior: 'exit 1' })).toMatchObject({ status: 0, installs: [] });
  });

  test.each(['apt-get', 'dnf'])('fails with the error of %s', (manager) => {
    const { status, stderr } = install(manager, { behavior: 'echo "E: no mirror"; exit 100' });

    expect([status, stderr]).toEqual([1, 'E: no mirror\n']);
  });

  test('fails if the package manager succeeds without providing the library', () => {
    expect(install('apt-get', { behavior: '' })).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('missing'),
    });
  });
});

describe('the check before any change', () => {
  const reasons = (host, { lacksLibatomic = true, proxy } = {}) =>
    libatomicBlockers(
      { ...ready, lacksLibatomic, host: { ...ready.host, ...host } },
      { ...wanted, engine: { ...wanted.engine, proxy } },
    ).map(({ reason }) => reason);

  test.each([
    [{ unresolved: 'deb.example' }, /deb\.example is unreachable\. Install the package libatomic1 for .* on x86_64/],
    [{ unreached: 'deb.example:80' }, /deb\.example:80 is unreachable/],
    [{ packager: 'pacman' }, /libatomic\.so\.1, and belt cannot install packages/],
  ])('refuses a host with %j', (host, reason) => {
    expect(reasons(host)).toEqual([expect.stringMatching(reason)]);
  });

  test('accepts a host with a mirror, a proxy or the library', () => {
    const offline = { unresolved: 'deb.example' };

    expect(reasons({})).toEqual([]);
    expect(reasons({ ...offline, usesProxy: true })).toEqual([]);
    expect(reasons(offline, { proxy: 'http://proxy:3128' })).toEqual([]);
    expect(reasons(offline, { lacksLibatomic: false })).toEqual([]);
  });
});

test('no step runs beside the installation', () => {
  expect(engine.usesRuntime({ ...ready, lacksLibatomic: true }, wanted)).toBe(true);
  expect(engine.usesRuntime(ready, wanted)).toBe(false);
});

test.each([
  ['refuses', 'unavailable', /Install libatomic1/],
  ['accepts', 'checked', /^accepted$/],
])('a dry run %s a host whose sources answer with %s', async (_verb, word, result) => {
  const conversation = { send: async () => {}, until: async () => ({ word }) };
  const checked = requireOfferedLibatomic(conversation, { ...ready, lacksLibatomic: true }, wanted);
  const verdict = await checked.then(() => 'accepted').catch(({ message }) => message);
  expect(verdict).toMatch(result);
});
