/** Runs the engine installation scripts in a real `sh`, with realistic fake package managers. */
import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { renderFile, renderShell } from '../../../src/files/template.ts';
import { engine } from '../../../src/bootstrap/steps/engine.ts';
import type { EngineSpec, DesiredState } from '../../../src/bootstrap/desired-state.ts';
import { hostFacts, unit } from '../host-lines.ts';

const folder = mkdtempSync(join(tmpdir(), 'belt-packages-'));
let socket: Server;

beforeAll(() => {
  mkdirSync(join(folder, 'var/run'), { recursive: true });
  mkdirSync(join(folder, 'opt/belt'), { recursive: true });
  mkdirSync(join(folder, 'etc'), { recursive: true });
  socket = createServer().listen(join(folder, 'var/run/docker.sock'));
});

afterAll(() => {
  socket.close();
  rmSync(folder, { recursive: true });
});

let runs = 0;
/** Runs the engine step with `programs` first on the PATH. `calls` logs their invocations. */
async function install(
  programs: Readonly<Record<string, string>>,
  lines: readonly string[] = [],
  spec: Partial<EngineSpec> = {},
): Promise<{ messages: string[]; errors: string; calls: string }> {
  const bin = join(folder, `bin${(runs += 1)}`);
  mkdirSync(bin);
  const calls = join(bin, 'calls');
  const all = {
    systemctl: '',
    sleep: '',
    'apt-cache': 'echo "  Candidate: (none)"',
    dpkg: '',
    'dpkg-query': 'exit 1',
    dockerd: 'echo Docker version 26.1.5',
    ...programs,
  };
  for (const [name, script] of Object.entries(all)) {
    writeFileSync(join(bin, name), `#!/bin/sh\necho "${name} $*" >>${calls}\n${script}\n`);
    chmodSync(join(bin, name), 0o755);
  }
  const wanted = {
    machine: 'mg0',
    asRoot: ['belt', 'exec', 'mg0', '--'],
    engine: { kind: 'docker', version: '', installUrl: '', ...spec },
  } as DesiredState;
  const action = await engine.act(hostFacts(lines), wanted);
  const script = `R=$BELT_ROOT\nsay() { printf 'belt: %s\\n' "$*"; }\n${renderShell('bootstrap/act.sh')}\n${action.script}`;
  const { stdout, stderr } = spawnSync('/bin/sh', ['-c', script], {
    env: { PATH: `${bin}:/usr/bin:/bin`, BELT_ROOT: folder },
    encoding: 'utf8',
    timeout: 20_000,
  });
  return {
    messages: stdout.split('\n').flatMap((line) => (line.startsWith('belt: ') ? [line.slice(6)] : [])),
    errors: stderr.trim(),
    calls: existsSync(calls) ? readFileSync(calls, 'utf8') : '',
  };
}

const DONE = ['engine Docker version 26.1.5', 'done engine'];

describe('apt', () => {
  test('updates the package lists only after cloud-init has written the sources', async () => {
    const run = join(folder, 'run/cloud-init');
    mkdirSync(run, { recursive: true });
    onTestFinished(() => rmSync(run, { recursive: true }));
    const { messages } = await install({
      systemctl: `[ -e ${run}/done ] || echo '12 cloud-config.service start waiting'`,
      sleep: `touch ${run}/done`,
      'apt-get': `[ -e ${run}/done ]`,
    });
    expect(messages).toEqual(expect.arrayContaining(['begin engine: waiting for cloud-init', ...DONE]));
  });

  test('installs the engine and any separate client package, and never removes packages', async () => {
    const plain = await install({ 'apt-get': '' });
    expect(plain.messages).toEqual(['begin engine', 'begin engine', ...DONE]);
    expect(plain.calls).toMatch(/^apt-get .*--no-remove .*install -y --no-install-recommends docker\.io iptables/m);
    expect(plain.calls).toMatch(/^systemctl enable -q docker.service\nsystemctl start docker.service$/m);
    expect(readFileSync(join(folder, 'etc/apt/apt.conf.d/52belt-engine'), 'utf8')).toContain('"docker"');
    const trixie = await install({ 'apt-get': '', 'apt-cache': 'echo "  Candidate: 26.1.5+dfsg1-9+b9"' }, [], {
      version: '26.1.5',
    });
    expect(trixie.calls).toMatch(/install .* docker\.io=26\.1\.5 docker-cli iptables/);
  });

  test('does not enable the engine again if its package has done so', async () => {
    const { calls } = await install({ 'apt-get': '', systemctl: '[ "$1" != is-enabled ] || echo enabled' });
    expect(calls).toMatch(/^systemctl is-enabled docker.service\nsystemctl start docker.service$/m);
  });

  test('leaves installed dependencies unchanged', async () => {
    const { calls } = await install({
      'apt-get': '',
      'dpkg-query': `case "$*" in *iptables) printf 'hold ok installed' ;; *) printf 'deinstall ok config-files' ;; esac`,
    });
    expect(calls).toMatch(/install -y --no-install-recommends docker\.io ca-certificates$/m);
  });

  test.each([
    [
      'lists',
      'E: Could not get lock /var/lib/apt/lists/lock. It is held by process 612 (apt-get)',
      'process 612 (apt-get)',
    ],
    ['archives', 'E: Unable to lock directory /var/cache/apt/archives/', 'another process'],
    [
      'dpkg',
      'E: Could not get lock /var/lib/dpkg/lock-frontend. It is held by process 9 (unattended-upgr)',
      'process 9 (unattended-upgr)',
    ],
  ])('waits while another process holds the lock: %s', async (what, message, holder) => {
    const count = join(folder, `count-${what}`);
    const { messages } = await install({
      'apt-get': `echo x >>${count}; [ "$(wc -l <${count})" -gt 3 ] || { echo '${message}' >&2; exit 100; }`,
    });
    expect(messages).toEqual([
      'begin engine',
      `begin engine: waiting for the package manager, in use by ${holder}`,
      'begin engine',
      ...DONE,
    ]);
  });

  test('reports the end of the wait before the installation', async () => {
    const locks = join(folder, 'proc/locks');
    mkdirSync(join(folder, 'proc'), { recursive: true });
    writeFileSync(locks, '1: POSIX  ADVISORY  WRITE 790 fe:00:1234 0 EOF\n');
    onTestFinished(() => rmSync(locks));
    const held = 'E: Could not get lock /var/lib/dpkg/lock-frontend. It is held by process 790 (apt)';

    const { messages } = await install({
      'apt-get': `[ ! -s ${locks} ] || { : >${locks}; echo '${held}' >&2; exit 100; }`,
    });
    const waiting = 'begin engine: waiting for the package manager, in use by process 790 (apt)';
    expect(messages).toEqual(['begin engine', waiting, 'begin engine', 'begin engine', ...DONE]);
  });

  test('completes an interrupted dpkg run before installing', async () => {
    const message = `E: dpkg was interrupted, you must manually run 'dpkg --configure -a' to correct the problem.`;
    const isConfigured = `grep -q '^dpkg .*--configure -a' "\${0%/*}/calls"`;
    const { messages } = await install({
      'apt-get': `case "$*" in *install*) ${isConfigured} || { echo "${message}" >&2; exit 100; } ;; esac`,
    });
    expect(messages.slice(-2)).toEqual(DONE);
  });

  test('reports required package removals and warnings from apt-get update', async () => {
    const removing = await install({
      'apt-get': `case "$*" in *install*) printf '%s\\n' 'The following packages will be REMOVED:' '  containerd.io' 'The following NEW packages will be installed:' '  docker.io' 'E: Packages need to be removed but remove is disabled.'; exit 100 ;; esac`,
    });
    expect(removing.errors).toBe(
      'apt would have to remove containerd.io\nE: Packages need to be removed but remove is disabled.',
    );
    expect(removing.messages.at(-1)).toBe('failed engine 1');
    const unreachable = await install({
      'apt-get': `case "$*" in *update*) echo 'W: Failed to fetch http://deb.debian.org/debian  Temporary failure resolving' ;; *) echo 'E: Unable to locate package docker.io' ; exit 100 ;; esac`,
    });
    expect(unreachable.errors).toMatch(/^W: Failed to fetch .*resolving\nE: Unable to locate package docker\.io$/);
  });

  test('uses the host’s proxy', async () => {
    writeFileSync(
      join(folder, 'etc/environment'),
      'PATH="/usr/bin"\nhttp_proxy="http://proxy:3128"\nexport no_proxy=10.0.0.1\n',
    );
    const { calls } = await install({
      'apt-get': `env | grep -i proxy | sort >>$0.env; cat $0.env >>"\${0%/*}/calls"`,
    });
    const script = await install({ curl: `env | grep -i proxy | sort >>"\${0%/*}/calls"` }, [], {
      installUrl: 'https://get.example/docker',
    });
    rmSync(join(folder, 'etc/environment'));
    expect(calls).toContain('http_proxy=http://proxy:3128\nno_proxy=10.0.0.1');
    expect(script.calls).toContain('http_proxy=http://proxy:3128\nno_proxy=10.0.0.1');
  });

  test.each([
    ['is used even if another repository fails', 'docker-ce', ['engine Docker version 26.1.5', 'done engine']],
    ['is removed if it has no packages for this system', 'nothing', ['failed engine 1']],
  ])('Docker’s own repository %s', async (_what, offered, end) => {
    const list = join(folder, 'etc/apt/sources.list.d/docker.list');
    writeFileSync(join(folder, 'etc/os-release'), 'VERSION_CODENAME=bookworm\n');
    writeFileSync(join(folder, 'opt/belt/node'), '#!/bin/sh\necho key >"$4"\n', { mode: 0o755 });
    mkdirSync(join(folder, 'etc/apt/sources.list.d'), { recursive: true });
    rmSync(list, { force: true });
    const { messages, errors } = await install(
      {
        dpkg: 'echo amd64',
        'apt-get': `case "$*" in *update*) echo 'E: The repository http://old.example Release does not have a Release file.'; exit 100 ;; esac`,
        'apt-cache': `[ "$2" != ${offered} ] || [ ! -e ${list} ] || echo '  Candidate: 5:28.5.1'`,
      },
      [],
      { source: 'docker-ce' },
    );
    expect(messages.slice(-end.length)).toEqual(end);
    expect(existsSync(list)).toBe(end.length === 2);
    expect(errors).toBe(
      end.length === 2 ? '' : 'E: The repository http://old.example Release does not have a Release file.',
    );
  });
});

test('starts an engine that has reached systemd’s start limit', async () => {
  const { messages, errors } = await install(
    { systemctl: 'case "$1" in reset-failed) : >"$0.reset" ;; start) [ -e "$0.reset" ] ;; esac' },
    ['engine /usr/bin/dockerd', ...unit('docker.service', 'loaded', 'failed', 'enabled')],
  );
  expect(errors).toBe('');
  expect(messages).not.toContain('failed engine 1');
});

test('reports the cause of a panic, and not its stack trace', async () => {
  const cause = 'time=1 level=panic msg="state.commit 0 is out of range [69, 69]"';
  const trace = [
    'panic: (*logrus.Entry) 0xc0003bea10',
    'goroutine 301 [running]:',
    'github.com/sirupsen/logrus.(*Entry).log(0xc0003be9a0, 0x0, {0xc001, 0x38})',
    'created by github.com/moby/swarmkit/v2/node.(*Node).runManager in goroutine 270',
    '\tgithub.com/moby/swarmkit/v2/node/node.go:1035 +0x533',
  ];
  const { errors } = await install(
    { systemctl: 'case "$*" in start*) exit 1 ;; esac', journalctl: `echo '${[cause, ...trace].join('\n')}'` },
    ['engine /usr/bin/dockerd', ...unit('docker.service', 'loaded', 'failed', 'enabled')],
  );
  expect(errors).toBe(`docker.service failed to start\n${cause}`);
});

test('reports the engine’s last error when it fails to start', async () => {
  const { messages, errors } = await install(
    {
      systemctl: 'case "$*" in start*) exit 1 ;; esac',
      journalctl: `case "$*" in *_SYSTEMD_UNIT=docker.service*) echo 'failed to start daemon: prior storage driver aufs failed'; echo 'time=1 level=info msg=stopping' ;; *) echo 'Failed with result' ;; esac`,
    },
    ['engine /usr/bin/dockerd', ...unit('docker.service', 'loaded', 'failed', 'enabled')],
  );
  expect(errors).toBe('docker.service failed to start\nfailed to start daemon: prior storage driver aufs failed');
  expect(messages).toEqual(['begin engine', 'failed engine 1']);
});

test.each([
  ['dnf', 'fedora', 'dnf --assumeyes --quiet install moby-engine docker-cli'],
  ['zypper', 'opensuse-leap', 'zypper --non-interactive --quiet install docker docker-cli'],
])('%s installs and starts the engine', async (manager, id, call) => {
  const { messages, calls } = await install({ [manager]: '' }, [`manager ${manager}`, `os ID=${id}`]);
  expect(calls).toContain(`${call}\n`);
  expect(calls).toContain('systemctl start docker.service');
  expect(messages.slice(-2)).toEqual(DONE);
});

test('removes Docker’s repository again if dnf finds no packages in it for this system', async () => {
  const list = join(folder, 'etc/yum.repos.d/docker-ce.repo');
  mkdirSync(join(folder, 'etc/yum.repos.d'), { recursive: true });
  writeFileSync(join(folder, 'opt/belt/node'), '#!/bin/sh\necho key >"$4"\n', { mode: 0o755 });
  const dnf = `[ ! -e ${list} ] || echo 'Error: Failed to download metadata for repo docker-ce-stable'; exit 1`;
  const { errors } = await install({ dnf }, ['manager dnf', 'os ID=rocky'], { source: 'docker-ce' });
  expect([errors, existsSync(list)]).toEqual(['Error: Failed to download metadata for repo docker-ce-stable', false]);
});

test('dnf gets the newest whole version that starts with engine_version', async () => {
  const versions = ['28.5.1', '28.5.10', '28.50.0', '29.0.0'].map((one) => `docker-ce.x86_64 3:${one}-1.el9 stable`);
  const dnf = `case "$*" in *showduplicates*) printf '%s\\n' ${versions.map((one) => `'${one}'`).join(' ')} ;; esac`;
  const { calls } = await install({ dnf }, ['manager dnf', 'os ID=rocky'], { version: '28.5' });
  expect(calls).toContain('install docker-ce-3:28.5.10-1.el9 containerd.io');
});

describe('Enterprise Linux 10', () => {
  const KERNEL = { uname: 'echo 6.12.0-124.el10_1.x86_64', rpm: 'exit 1', modprobe: 'exit 1' };
  const MODULES = 'install kernel-modules-extra-6.12.0-124.el10_1.x86_64\n';
  const host = (id: string, version: string) => ['manager dnf', `os ID=${id}`, `os VERSION_ID="${version}"`];
  const stopped = ['engine /usr/bin/dockerd', ...unit('docker.service', 'loaded', 'failed', 'enabled')];

  test.each([
    [host('rocky', '10.1'), true],
    [host('almalinux', '10.2'), true],
    [[...host('rhel', '10.0'), ...stopped], true],
    [host('rocky', '9.6'), false],
    [host('fedora', '43'), false],
  ])('%j gets the modules of the running kernel: %s', async (lines, expected) => {
    const { messages, calls } = await install({ ...KERNEL, dnf: '' }, lines, { source: 'docker-ce' });
    expect([calls.split('systemctl start')[0].includes(MODULES), messages.slice(-2)]).toEqual([expected, DONE]);
  });

  test("Oracle's kernel gets its own packages", async () => {
    const release = '6.12.0-107.el10uek.x86_64';
    const { calls } = await install({ ...KERNEL, uname: `echo ${release}`, dnf: '' }, host('ol', '10.1'));
    expect(calls).toContain(
      `install kernel-uek-modules-extra-${release} kernel-uek-modules-extra-netfilter-${release}\n`,
    );
  });

  test('requires a newer kernel only if the modules are neither available nor present', async () => {
    const dnf = 'case "$*" in *kernel-modules*) echo "Error: Unable to find a match"; exit 1 ;; esac';
    const missing = await install({ ...KERNEL, dnf }, host('rocky', '10.0'), { source: 'docker-ce' });
    expect(missing.errors).toMatch(/Unable to find a match\n.*dnf install -y kernel kernel-modules-extra && reboot/);
    const present = await install({ ...KERNEL, dnf, modprobe: '' }, host('rocky', '10.0'), { source: 'docker-ce' });
    expect(present.messages.slice(-2)).toEqual(DONE);
  });
});

test('IP forwarding is left to Docker, which then sets the FORWARD policy to DROP', () => {
  expect(renderFile('sysctl.conf')).not.toMatch(/^[^#\n]*forward/m);
});

/** Runs a bootstrap step's script with `folder` as the root. */
function run(script: string): { code: number | null; errors: string } {
  const { status, stderr } = spawnSync(
    '/bin/sh',
    ['-c', `R=$BELT_ROOT\nsay() { :; }\n${renderShell('bootstrap/act.sh')}\n${script}`],
    { env: { PATH: '/usr/bin:/bin', BELT_ROOT: folder }, encoding: 'utf8' },
  );
  return { code: status, errors: stderr };
}

test.each([
  ['another that begins with it', '10.0.0.9 web-old\n', 1],
  ['another that ends with it', '10.0.0.9 old.web\n', 1],
  ['a comment', '10.0.0.9 db # web\n', 1],
  ['a line without a newline', '10.0.0.9 db', 1],
  ['itself, among aliases', '127.0.1.1\tweb.example.com web\n', 0],
])('a host name is added to /etc/hosts beside %s', (_what, before, added) => {
  writeFileSync(join(folder, 'etc/hosts'), before);
  // Only change files in the test directory, not this computer's host name.
  const script = renderShell('bootstrap/hostname.sh', { name: 'web' }).replace(/^hostname .*$/m, '');
  expect(run(script)).toMatchObject({ code: 0 });
  expect(readFileSync(join(folder, 'etc/hosts'), 'utf8')).toBe(
    `${before.trimEnd()}\n${added === 1 ? '127.0.1.1 web\n' : ''}`,
  );
});

/** Generated with gpg for this test. The private key was discarded. */
const KEY = `-----BEGIN PGP PUBLIC KEY BLOCK-----

mDMEayRnohYJKwYBBAHaRw8BAQdA+WcuufW3ieKa5+TmQ+9lJDxT47x/pyB7+hdx
Jr7PlNi0CHRlc3Qgb25liJAEExYIADgWIQSjWjs66asmNCpNckr4+cPhnN9/1AUC
ayRnogIbAwULCQgHAgYVCgkICwIEFgIDAQIeAQIXgAAKCRD4+cPhnN9/1IdzAP0X
PhMUuLWbrRSQwuYTCPZOlg1dZV+cpM+onEOsc/zC7wD/SvVzCBQ7RI39SlRqP8tq
p7OpulcyXfNIhp8ZVqvP+ws=
=tYzN
-----END PGP PUBLIC KEY BLOCK-----
`;

test.each<[string, string, string, number]>([
  ['saves the expected key', KEY, 'A35A3B3AE9AB26342A4D724AF8F9C3E19CDF7FD4', 0],
  ['rejects another key', KEY, '9DC858229FC7DD38854AE2D88D81803C0EBFCD88', 1],
  ['rejects a file with two keys', `${KEY}${KEY}`, 'A35A3B3AE9AB26342A4D724AF8F9C3E19CDF7FD4', 1],
  ['rejects an HTML page', '<html>log in first</html>', 'A35A3B3AE9AB26342A4D724AF8F9C3E19CDF7FD4', 1],
])('signing keys: %s', async (_what, text, fingerprint, code) => {
  const file = join(folder, `key-${(runs += 1)}`);
  const program = join(import.meta.dirname, '../../../templates/bootstrap/signing-key.mjs');
  const url = `data:text/plain;base64,${Buffer.from(text).toString('base64')}`;
  const { status } = spawnSync(process.execPath, [program, url, fingerprint, file]);
  expect([status, existsSync(file)]).toEqual([code, code === 0]);
});
