/** Evaluates the facts of realistic hosts: what bootstrap does, or why it refuses. */
import { describe, expect, test } from 'vitest';

import { formatHint } from '../../src/hint.ts';
import { bootstrapBlockers, hostWarnings, skippedConfigKeys } from '../../src/bootstrap/preflight.ts';
import { evaluateEngine } from '../../src/bootstrap/evaluate-engine.ts';
import type { EngineSpec, DesiredState } from '../../src/bootstrap/desired-state.ts';
import { DEBIAN, DOCKER_IO, hostFacts, unit } from './host-lines.ts';

const DOCKER: EngineSpec = { kind: 'docker', version: '', installUrl: '' };
const CE: EngineSpec = { ...DOCKER, source: 'docker-ce' };
const EXEC = 'belt exec mg0 --';

/** Formats the verdict on a host's engine as one line. */
function engine(lines: readonly string[], spec: EngineSpec = DOCKER): string {
  const { host } = hostFacts(lines);
  if (host === null) throw new Error('expected host facts');
  const verdict = evaluateEngine(host, spec, EXEC.split(' '));
  if (verdict.do === 'refuse') return `refuse: ${verdict.reason} → ${formatHint(verdict.hint)}`;
  if (verdict.do === 'start') return `start ${verdict.unit}`;
  if (verdict.do === 'keep') return 'keep';
  const { installer, packages, repository, client } = verdict.recipe;
  return `install ${verdict.only === 'client' ? client : packages.join(' ')} by ${installer}${repository === null ? '' : ` from ${repository}`}`;
}

const STOPPED = DOCKER_IO.filter((line) => !/^(daemon|socket|unit)/.test(line));
const os = (id: string, name: string, like = ''): string[] => [
  `os ID=${id}`,
  `os PRETTY_NAME="${name}"`,
  `os ID_LIKE="${like}"`,
];
const SNAP = [
  'daemon 0 /snap/docker/2915/bin/dockerd',
  'engine-version Docker version 24.0.5, build a61e2b4',
  'socket /run/docker.sock',
  ...unit('snap.docker.dockerd.service', 'loaded', 'active', 'enabled'),
];

describe('engines from any source', () => {
  test.each<[string, readonly string[], string]>([
    ['none', [], 'install docker.io by apt'],
    ['docker.io', DOCKER_IO, 'keep'],
    [
      'without its client (Debian 13)',
      DOCKER_IO.filter((line) => !line.startsWith('client')),
      'install docker-cli by apt',
    ],
    [
      'stopped and disabled',
      [...STOPPED, ...unit('docker.service', 'loaded', 'inactive', 'disabled')],
      'start docker.service',
    ],
    ['failed', [...STOPPED, ...unit('docker.service', 'loaded', 'failed', 'enabled')], 'start docker.service'],
    [
      'running but disabled',
      [
        ...DOCKER_IO,
        ...unit('docker.service', 'loaded', 'active', 'disabled'),
        ...unit('docker.socket', 'loaded', 'active', 'disabled'),
      ],
      'start docker.service',
    ],
    [
      'masked',
      [...STOPPED, ...unit('docker.service', 'masked', 'inactive', 'masked')],
      `refuse: Docker Engine is masked in systemd → ${EXEC} systemctl unmask docker.service`,
    ],
    [
      'masked before it was ever installed',
      [
        ...unit('docker.service', 'masked', 'inactive', 'masked'),
        ...unit('docker.socket', 'masked', 'inactive', 'masked'),
      ],
      `refuse: Docker Engine is masked in systemd → ${EXEC} systemctl unmask docker.service docker.socket`,
    ],
    ['a snap', SNAP, 'keep'],
    [
      'a snap that is stopped',
      unit('snap.docker.dockerd.service', 'loaded', 'inactive', 'disabled'),
      'start snap.docker.dockerd.service',
    ],
    [
      'Docker CE half removed',
      ['package containerd.io installed 1.7.27-1'],
      "refuse: installing the distribution's Docker Engine would remove the installed containerd.io → belt cluster update engine=docker-ce",
    ],
    [
      'only Docker’s own client',
      ['client /usr/bin/docker', 'package docker-ce-cli installed 5:28.1.1-1'],
      "refuse: installing the distribution's Docker Engine would remove the installed docker-ce-cli → belt cluster update engine=docker-ce",
    ],
    [
      'podman in its place',
      ['client /usr/bin/docker', 'package podman-docker installed 4.3.1'],
      `refuse: Podman is installed in place of Docker and does not support swarm mode → ${EXEC} apt-get remove -y podman-docker`,
    ],
    [
      'podman’s socket in its place',
      ['socket /run/podman/podman.sock'],
      `refuse: Podman is installed in place of Docker and does not support swarm mode → ${EXEC} unlink /var/run/docker.sock`,
    ],
    [
      'rootless, with the system engine disabled',
      [...STOPPED, 'daemon 1000 /usr/bin/dockerd', ...unit('docker.service', 'loaded', 'inactive', 'disabled')],
      `refuse: Docker Engine runs rootless (user 1000), but swarm mode requires the system engine → ${EXEC} systemctl enable --now docker`,
    ],
    [
      'an interrupted installation',
      ['package docker.io half-configured 26.1.5', ...unit('docker.service', 'loaded', 'inactive', 'enabled')],
      'install docker.io by apt',
    ],
    [
      'a program without a service',
      ['engine /usr/local/bin/dockerd'],
      `refuse: /usr/local/bin/dockerd is installed, but no systemd service starts it → ${EXEC} systemctl status docker`,
    ],
    [
      'on TCP only',
      DOCKER_IO.filter((line) => !line.startsWith('socket')),
      `refuse: Docker Engine is not listening on /var/run/docker.sock → ${EXEC} cat /etc/docker/daemon.json`,
    ],
  ])('%s', (_what, lines, verdict) => {
    expect(engine(lines)).toBe(verdict);
    expect(engine(lines, { ...DOCKER, kind: 'none' })).toBe('keep');
  });

  test.each<[string, readonly string[], string, string]>([
    [
      'Ubuntu',
      os('ubuntu', 'Ubuntu 24.04', 'debian'),
      'install docker.io by apt',
      'install docker-ce containerd.io by apt from ubuntu',
    ],
    [
      'Linux Mint',
      os('linuxmint', 'Mint 22', 'ubuntu debian'),
      'install docker.io by apt',
      'install docker-ce containerd.io by apt from ubuntu',
    ],
    [
      'Fedora',
      ['manager dnf', ...os('fedora', 'Fedora Linux 43')],
      'install moby-engine by dnf',
      'install docker-ce containerd.io by dnf from fedora',
    ],
    [
      'Rocky',
      ['manager dnf', ...os('rocky', 'Rocky Linux 9.5', 'rhel centos fedora')],
      'install docker-ce containerd.io by dnf from centos',
      'install docker-ce containerd.io by dnf from centos',
    ],
    [
      'Amazon Linux',
      ['manager dnf', ...os('amzn', 'Amazon Linux 2023', 'fedora')],
      'install docker by dnf',
      'refuse: Docker publishes no packages for Amazon Linux 2023 → belt cluster update engine=docker',
    ],
    [
      'openSUSE',
      ['manager zypper', ...os('opensuse-leap', 'openSUSE Leap 15.6', 'suse opensuse')],
      'install docker by zypper',
      'refuse: Docker publishes no packages for openSUSE Leap 15.6 → belt cluster update engine=docker',
    ],
    [
      'Arch',
      ['manager pacman', ...os('arch', 'Arch Linux')],
      `refuse: Arch Linux has no supported package manager (apt, dnf, zypper) → ${EXEC} pacman -Sy --noconfirm docker`,
      `refuse: Arch Linux has no supported package manager (apt, dnf, zypper) → ${EXEC} pacman -Sy --noconfirm docker`,
    ],
  ])('%s', (_system, lines, own, ce) => {
    expect([engine(lines), engine(lines, CE)]).toEqual([own, ce]);
  });
});

const DESIRED = { machine: 'mg0', asRoot: EXEC.split(' '), engine: DOCKER, cluster: {} } as DesiredState;
const ALL = new Set(['runtime', 'engine', 'agent', 'certificate']);

describe('host preflight checks', () => {
  const blockers = (lines: readonly string[], planned = ALL): string[] => {
    const { host } = hostFacts(lines);
    if (host === null) throw new Error('expected host facts');
    return bootstrapBlockers(host, DESIRED, planned).map(({ reason, hint }) => `${reason} → ${formatHint(hint)}`);
  };
  test('accept a stock host', () => expect(blockers([])).toEqual([]));
  test.each<[string, readonly string[], string[]]>([
    [
      'Alpine',
      ['service start', 'init init', 'manager apk', 'libc other', ...os('alpine', 'Alpine Linux v3.22')],
      [`the agent requires systemd, but this is Alpine Linux v3.22 with init as PID 1 → ${EXEC} cat /etc/os-release`],
    ],
    [
      'a stock Raspberry Pi, with a 64-bit kernel and 32-bit userland',
      ['arch aarch64', 'bits 32', ...os('raspbian', 'Raspbian GNU/Linux 12', 'debian')],
      [`the agent requires a 64-bit system, but this is 32-bit Raspbian GNU/Linux 12 → ${EXEC} cat /etc/os-release`],
    ],
    [
      'CentOS 7',
      ['manager yum', 'libc glibc 2.17', ...os('centos', 'CentOS Linux 7')],
      [`the agent requires glibc 2.28 or newer, but CentOS Linux 7 has glibc 2.17 → ${EXEC} cat /etc/os-release`],
    ],
    [
      'a clock 3 h behind',
      ['ahead -10800400'],
      [`its clock is 3 h behind this computer's → ${EXEC} timedatectl set-ntp true`],
    ],
    [
      'a clock 35 days ahead',
      ['ahead 3024000000'],
      [`its clock is 35 d ahead of this computer's → ${EXEC} timedatectl set-ntp true`],
    ],
    ['/opt of 30 MB', ['free /opt 30000 /opt'], [`/opt has 30 MB free, but 238 MB are required → ${EXEC} df -h /opt`]],
    [
      'a full disk',
      ['/opt', '/usr', '/var'].map((folder) => `free ${folder} 500000 /`),
      [`/ has 500 MB free, but 840 MB are required → ${EXEC} df -h /`],
    ],
    ['too few inodes', ['files /opt 12'], [`/ has too few free inodes (12) → ${EXEC} df -i /opt`]],
    ['a read-only /opt', ['read-only /opt'], [`/opt is not writable → ${EXEC} findmnt --target /opt`]],
    ['/opt mounted noexec', ['no-exec /opt'], [`/opt is mounted noexec → ${EXEC} mount -o remount,exec /opt`]],
    [
      'dead DNS',
      ['unresolved deb.debian.org'],
      [`the package repository deb.debian.org cannot be resolved → ${EXEC} cat /etc/resolv.conf`],
    ],
    [
      'no outbound access',
      ['unreached deb.debian.org:80'],
      [
        expect.stringMatching(
          /deb\.debian\.org:80 is unreachable.*machine_proxy=.* → belt cluster update --help$/,
        ) as unknown as string,
      ],
    ],
    ['no DNS, but a proxy', ['unresolved deb.debian.org', 'proxy there'], []],
    [
      'several problems at once',
      ['ahead -7200000', 'package containerd.io installed 1', 'free /opt 0 /opt'],
      [
        `its clock is 2 h behind this computer's → ${EXEC} timedatectl set-ntp true`,
        expect.stringContaining('remove the installed containerd.io') as unknown as string,
        `/opt has 0 MB free, but 238 MB are required → ${EXEC} df -h /opt`,
      ],
    ],
  ])('%s', (_what, lines, found) => {
    expect(blockers(lines)).toEqual(found);
  });
  test('report an existing WireGuard port only if the mesh is planned', () => {
    const [why] = blockers(['mesh-port taken'], new Set(['mesh']));
    expect([why, blockers(['mesh-port taken'])]).toEqual([
      `the mesh requires port 51820/udp, which is in use (possibly by another WireGuard interface) → ${EXEC} ss -lunp`,
      [],
    ]);
  });
  test('skip the requirements of steps that are not planned', () => {
    expect(blockers(['free /opt 0 /', 'unresolved deb.debian.org', 'ahead 99999999'], new Set(['start']))).toEqual([]);
  });
});

test.each<[string, readonly string[], RegExp[]]>([
  ['a plain host', [], []],
  [
    'an engine of 2022',
    ['engine-version Docker version 20.10.24+dfsg1'],
    [/20\.10\.24: .*end-of-life.*engine: docker-ce/],
  ],
  [
    'an engine with known bugs',
    ['engine-version Docker version 29.1.3, build 29.1.3-0ubuntu3'],
    [/29\.1\.3: .*leader can crash.*29\.5\.0/, /encrypted overlay.*29\.2\.1/, /connections.*29\.1\.5/],
  ],
  ['an engine with those bugs fixed', ['engine-version Docker version 29.5.0'], []],
  ['a snap', SNAP, [/installed as a snap/]],
  [
    'ufw on Ubuntu',
    ['firewall ufw'],
    [/4789\/udp.* belt network secure.*-- sh -c 'ufw allow 2376\/tcp && ufw allow 2378\/tcp'$/],
  ],
  ['firewalld on Rocky', ['firewall firewalld'], [/firewalld is active.*--add-port=2378\/tcp && .*--reload/]],
  [
    'nftables on Debian',
    ['firewall nftables input inet filter input policy', 'firewall saved /etc/nftables.conf'],
    [/nftables is active.*insert rule inet filter input tcp dport 2378 accept.*\/etc\/nftables\.conf/],
  ],
  ['iptables', ['firewall iptables INPUT'], [/iptables is active.*-I INPUT -p tcp --dport 2378/]],
  ['a firewall that only filters forwarded packets', ['firewall nftables forward inet filter forward policy'], []],
  ['a firewall that the owner has opened', ['firewall ufw', 'agent-port named'], []],
  ['a clock a minute off', ['ahead -60000'], [/60 s behind/]],
  ['little memory', ['memory 240000'], [/234 MB of memory/]],
  ['the smallest cloud instance', ['memory 470000'], []],
  ['a container of another engine', ['file-system overlayfs'], [/overlayfs/]],
  ['containers that cannot start', ['no-exec /var'], [/noexec.*data-root/]],
])('warnings for %s', (_what, lines, warnings) => {
  const reported = hostWarnings(hostFacts(lines), DESIRED);
  expect(reported).toHaveLength(warnings.length);
  for (const [at, warning] of warnings.entries()) expect(reported[at]).toMatch(warning);
});

test.each([['firewall ufw'], ['firewall firewalld']])(
  "the warning of a host firewall names ESP, and its command opens none of Docker's ports: %#",
  (lines) => {
    const [warning] = hostWarnings(hostFacts([lines].flat()), DESIRED);
    expect(warning).toContain("ESP to the nodes' network");
    expect(warning.split('run:')[1]).not.toMatch(/2377|4789|7946/);
  },
);

test.each([
  ['29.5.2', [], {}, true],
  ['29.5.2', ['storage-driver overlayfs'], {}, true],
  ['28.5.2', [], { features: { 'containerd-snapshotter': true } }, true],
  ['28.5.2', [], {}, false],
  ['29.5.2', ['storage-driver overlay2'], {}, false],
  ['29.5.2', [], { 'storage-driver': 'overlay2' }, false],
  ['29.5.2', [], { features: { 'containerd-snapshotter': false } }, false],
])('images outside data-root are reported for engine %s, %j, %j: %s', (version, lines, config, isReported) => {
  const facts = hostFacts([`engine-version Docker version ${version}`, ...lines]);
  const wanted = { ...DESIRED, engine: { ...DOCKER, config: { 'data-root': '/data/docker', ...config } } };
  expect(hostWarnings(facts, wanted).join().includes('/var/lib/containerd')).toBe(isReported);
});

test.each([
  ['a running engine', DOCKER_IO, false, ['log-driver']],
  ['an engine that may be restarted', DOCKER_IO, true, []],
  ['a host without an engine', [], false, []],
])('the keys of engine_config that are skipped on %s', (_what, lines, mayRestart, keys) => {
  const wanted = { ...DESIRED, mayRestart, engine: { ...DOCKER, config: { 'log-driver': 'local' } } };
  expect(skippedConfigKeys(hostFacts(lines), wanted)).toEqual(keys);
});

test('tolerates malformed host facts', () => {
  const { host } = hostFacts(
    ['unit Id', 'route x y', 'clock z', 'libc', 'package', 'free', 'machine-id $(reboot)'],
    DEBIAN,
  );
  expect(host).toMatchObject({ machineId: null, glibc: null });
});
