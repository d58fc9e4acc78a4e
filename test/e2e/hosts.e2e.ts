/**
 * Realistic host configurations. Each is applied to one machine, tested through the CLI and reverted. belt must reject
 * an unsupported host before it installs anything. The last tests use a plain host.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { createDriver } from '../../drivers/docker/driver.ts';
import type { Machine } from '../../src/machines/machine.ts';
import { quoteWord } from '../../src/quote.ts';
import { SHARED_CACHE } from '../shared-cache.ts';
import { clear, clusterTag, make, OPTIONS, order, sh, skipReason, sshKey, until, type Said } from './stage.ts';
import { BELT } from '../program.ts';

/** A host configuration: the commands that apply and revert it, and belt's expected output. */
interface HostVariant {
  readonly setup: string;
  readonly teardown: string;
  /** How the host is listed; default: root at port 22. */
  readonly hostOptions?: string;
  readonly command?: string;
  /** The expected exit code and output patterns. */
  readonly expectedResult: readonly [code: number, ...texts: readonly RegExp[]];
}

/** A user with sudo that asks for a password. */
const OPS =
  'useradd -m -s /bin/bash ops; mkdir -p ~ops/.ssh; cp /root/.ssh/authorized_keys ~ops/.ssh/; chown -R ops: ~ops; echo "ops ALL=(ALL) ALL" >/etc/sudoers.d/ops';
const NO_OPS = 'userdel -rf ops 2>/dev/null; rm -f /etc/sudoers.d/ops';
/** Simulates Docker from a snap: a dockerd outside the PATH with its own service. */
const SNAP = [
  'mkdir -p /snap/docker/2915/bin',
  // Detection requires only a process with that name and a listening socket.
  'cp /bin/sleep /snap/docker/2915/bin/dockerd',
  'printf "[Service]\\nExecStart=/snap/docker/2915/bin/dockerd infinity\\n[Install]\\nWantedBy=multi-user.target\\n" >/etc/systemd/system/snap.docker.dockerd.service',
  'printf "[Socket]\\nListenStream=/run/docker.sock\\nService=snap.docker.dockerd.service\\n" >/etc/systemd/system/snap-docker.socket',
  'systemctl daemon-reload; systemctl enable -q snap.docker.dockerd; systemctl start snap-docker.socket snap.docker.dockerd',
].join('; ');
const NO_SNAP =
  'systemctl disable -q --now snap.docker.dockerd; systemctl stop snap-docker.socket; rm -rf /snap /etc/systemd/system/snap* /run/docker.sock; systemctl daemon-reload';

/** Installs a package with one empty file, to simulate a leftover of an engine or a substitute for one. */
const deb = (name: string, file: string): string =>
  `mkdir -p /root/p/DEBIAN /root/p${file.replace(/\/[^/]*$/, '')}; touch /root/p${file}; chmod 755 /root/p${file}; printf 'Package: ${name}\\nVersion: 1\\nArchitecture: all\\nMaintainer: x\\nDescription: x\\n' >/root/p/DEBIAN/control; dpkg-deb -b /root/p /root/p.deb; dpkg -i /root/p.deb; rm -r /root/p`;

const HOST_VARIANTS: Readonly<Record<string, HostVariant>> = {
  'sudo with a password': {
    setup: OPS,
    teardown: NO_OPS,
    hostOptions: 'user: ops',
    expectedResult: [1, /sudo on mg0 requires a password/, /NOPASSWD/],
  },
  'no sudo permission': {
    setup: `${OPS}; rm /etc/sudoers.d/ops`,
    teardown: NO_OPS,
    hostOptions: 'user: ops',
    expectedResult: [1, /sudo on mg0 requires a password|User ops is not allowed to use sudo on mg0/, /NOPASSWD/],
  },
  'sudo that requires a terminal': {
    setup: `${OPS}; printf 'Defaults requiretty\\nops ALL=(ALL) NOPASSWD: ALL\\n' >/etc/sudoers.d/ops`,
    teardown: NO_OPS,
    hostOptions: 'user: ops',
    expectedResult: [1, /sudo on mg0 requires a terminal/, /!requiretty/],
  },
  'a nonstandard shell with sudo': {
    setup: `${OPS}; echo "ops ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/ops; printf '#!/bin/sh\\nexec /bin/sh "$@"\\n' >/bin/oddsh; chmod 755 /bin/oddsh; usermod -s /bin/oddsh ops`,
    teardown: `${NO_OPS}; rm /bin/oddsh`,
    hostOptions: 'user: ops',
    expectedResult: [0, /would install Node.js/],
  },
  'a forced command': {
    setup:
      'cp /root/.ssh/authorized_keys /root/keys; sed -i \'$s|^|command="echo Backups only." |\' /root/.ssh/authorized_keys',
    teardown: 'cp /root/keys /root/.ssh/authorized_keys',
    expectedResult: [1, /cannot run commands on mg0.*"Backups only\."/],
  },
  'a login profile that prints and reads': {
    setup: 'cp /root/.bashrc /root/rc 2>/dev/null; echo "echo Welcome; read answer" >/root/.bashrc',
    teardown: 'mv /root/rc /root/.bashrc 2>/dev/null || rm /root/.bashrc',
    expectedResult: [0, /would install Node.js/],
  },
  'another port': {
    setup:
      'mkdir -p /etc/ssh/sshd_config.d; printf "Port 22\\nPort 2222\\n" >/etc/ssh/sshd_config.d/port.conf; systemctl restart ssh',
    teardown: 'rm /etc/ssh/sshd_config.d/port.conf; systemctl restart ssh',
    hostOptions: 'port: 2222',
    expectedResult: [0, /would install Node.js/],
  },
  'an unreachable name server': {
    setup: 'cp /etc/resolv.conf /root/resolv; printf "nameserver 127.0.0.99\\n" >/etc/resolv.conf',
    teardown: 'cat /root/resolv >/etc/resolv.conf',
    expectedResult: [1, /repository \S+ cannot be resolved/],
  },
  'too little space in /opt': {
    setup: 'mkdir -p /opt; mount -t tmpfs -o size=30m tmpfs /opt',
    teardown: 'umount /opt',
    expectedResult: [1, /\/opt has 3\d MB free, but 238 MB are required/, /belt exec mg0 -- df -h \/opt/],
  },
  'a wrong clock': {
    setup: `mkdir -p /usr/local/bin; printf '#!/bin/sh\\necho $(($(/bin/date +%%s) - 10800))\\n' >/usr/local/bin/date; chmod 755 /usr/local/bin/date`,
    teardown: 'rm /usr/local/bin/date',
    expectedResult: [1, /its clock is 3 h behind this computer's/, /belt exec mg0 -- timedatectl set-ntp true/],
  },
  'docker masked': {
    setup: 'systemctl mask -q docker.service docker.socket',
    teardown: 'systemctl unmask -q docker.service docker.socket',
    expectedResult: [1, /is masked/, /belt exec mg0 -- systemctl unmask docker.service docker.socket/],
  },
  'live-restore, which swarm mode excludes': {
    setup: `mkdir -p /etc/docker; echo '{"live-restore": true}' >/etc/docker/daemon.json`,
    teardown: 'rm -r /etc/docker',
    expectedResult: [
      1,
      /live-restore, which is incompatible with swarm mode/,
      /belt cluster update 'engine_config=\{"live-restore":false\}'/,
    ],
  },
  'a read-only /usr': {
    setup: 'mount --bind /usr /usr; mount -o remount,ro,bind /usr',
    teardown: 'umount --lazy /usr',
    expectedResult: [1, /\/usr is not writable/, /findmnt --target \/usr/],
  },
  'an unresolvable host name with sudo': {
    setup: `${OPS}; echo "ops ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/ops; cp /etc/hosts /root/hosts; hostname Web_1; : >/etc/hosts; cp /etc/resolv.conf /root/resolv; echo "nameserver 127.0.0.99" >/etc/resolv.conf`,
    teardown: `${NO_OPS}; cat /root/hosts >/etc/hosts; cat /root/resolv >/etc/resolv.conf; hostname h1`,
    hostOptions: 'user: ops',
    command: 'bootstrap --dry-run mg0',
    expectedResult: [1, /repository \S+ cannot be resolved/],
  },
  'a half removed Docker CE': {
    setup: deb('containerd.io', '/usr/bin/containerd'),
    teardown: 'dpkg -P containerd.io',
    expectedResult: [1, /would remove the installed containerd.io/, /belt cluster update engine=docker-ce/],
  },
  'Podman installed as docker': {
    setup: deb('podman-docker', '/usr/bin/docker'),
    teardown: 'dpkg -P podman-docker',
    expectedResult: [1, /Podman is installed in place of Docker/, /apt-get remove -y podman-docker/],
  },
  'a rootless engine': {
    setup: `${OPS}; cp /bin/sleep /home/ops/dockerd; setsid runuser -u ops -- /home/ops/dockerd 1000 >/dev/null 2>&1 & sleep 0.5`,
    teardown: `pkill -x dockerd; ${NO_OPS}`,
    expectedResult: [1, /Docker Engine runs rootless \(user \d+\)/, /apt-get install -y docker.io/],
  },
  'an engine installed as a snap': {
    setup: SNAP,
    teardown: NO_SNAP,
    expectedResult: [0, /mg0: would (?!.*install Docker Engine)install Node.js/, /as a snap/],
  },
};

/** What a container needs to be a machine (drivers/docker/machine.ts). */
const MACHINE_FLAGS = [
  ...['--cap-add', 'ALL', '--cap-drop', 'SYS_RESOURCE', '--cgroupns', 'host', '-v', '/sys/fs/cgroup:/sys/fs/cgroup:rw'],
  ...['--security-opt', 'seccomp=unconfined', '--security-opt', 'systempaths=unconfined'],
  ...['--tmpfs', '/run', '--tmpfs', '/tmp', '-v', '/var/lib/docker', '-v', '/var/lib/containerd'],
];
/** Holds the lock on apt's lists until bootstrap's apt runs into it, and saves apt's output. */
const HOLD_LISTS = [
  'use Fcntl; open(F, ">", "/var/lib/apt/lists/lock")',
  // struct flock of a 64-bit Linux: type, whence, start, length, process.
  '$lock = pack("s s x4 q q i x4", F_WRLCK, 0, 0, 0, 0)',
  'fcntl(F, F_SETLK, $lock) or die',
  '$log = "/var/lib/belt/packages.log.last"; unlink $log',
  'select(undef, undef, undef, 0.1) until -s $log && `cat $log` =~ /lock/',
  'system("cp $log /root/apt.log")',
].join('; ');

describe.skipIf(skipReason !== null)('realistic hosts', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-hosts-'));
  const env: NodeJS.ProcessEnv = { ...process.env, HOME: folder, ...SHARED_CACHE, SHELL: '/bin/bash' };
  const driver = createDriver(OPTIONS);
  const tag = clusterTag('faces');
  const images: string[] = [];
  let host: Machine;
  let owner: Awaited<ReturnType<typeof sshKey>>;

  const belt = async (command: string): Promise<Said> => {
    const startedAt = performance.now();
    const output = await sh('bash', ['-c', `"${BELT}" ${command}`], { cwd: folder, timeoutMs: 280_000, env });
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    console.log(`$ belt ${command}   exit ${output.code}, ${seconds} s\n${output.stdout}${output.stderr}`.trimEnd());
    return output;
  };
  /** Runs a command as root, without SSH. */
  const runAsRoot = async (command: string): Promise<string> =>
    (await sh('docker', ['exec', host.id, 'sh', '-c', command])).stdout.trim();
  const writeHostConfig = (more = 'user: root'): void =>
    writeFileSync(
      path.join(folder, '.belt.yml'),
      `driver: generic\ngeneric:\n  timeout: 2\n  hosts:\n    - {name: mg0, address: ${host.publicIpv4}, ${more}}\n`,
    );

  beforeAll(async () => {
    owner = await sshKey(folder);
    [host] = (await make(driver, order(tag, [['h1', 'x']], owner.publicKey))) as [Machine];
    await until('sshd', 60_000, async () => (await owner.ssh(host.publicIpv4 ?? '', 'true')).code === 0);
    writeHostConfig();
    await belt('cluster new site');
    const key = readFileSync(path.join(folder, '.belt/site/ssh_key.pub'), 'utf8').trim();
    await runAsRoot(`echo "${key}" >>/root/.ssh/authorized_keys`);
    expect((await belt('create any mg0')).code).toBe(0);
  });
  afterAll(async () => {
    await clear(driver, tag);
    await sh('docker', ['rmi', ...images]);
    rmSync(folder, { recursive: true });
  });

  test.each(Object.entries(HOST_VARIANTS))(
    '%s',
    async (_variant, { setup: setupCommand, teardown, hostOptions, command, expectedResult }) => {
      await runAsRoot(setupCommand);
      try {
        writeHostConfig(hostOptions);
        const { code, stdout, stderr } = await belt(command ?? 'bootstrap --dry-run mg0');
        const [expected, ...texts] = expectedResult;
        expect(code, stderr).toBe(expected);
        for (const text of texts) expect(`${stdout}${stderr}`).toMatch(text);
      } finally {
        writeHostConfig();
        await runAsRoot(teardown);
      }
      expect(await runAsRoot('ls /opt/belt /etc/belt /usr/sbin/dockerd 2>/dev/null; true')).toBe('');
    },
  );

  test('a host without systemd is refused in one sentence', async () => {
    const start = 'ssh-keygen -q -A; mkdir -p /run/sshd; exec /usr/sbin/sshd -D';
    const { id, address } = await cloneHost(host, ['--entrypoint', '/bin/sh'], ['-c', start]);
    writeHostConfig(`user: root}\n    - {name: bare, address: ${address}`);
    expect((await belt('create any bare')).code).toBe(0);
    expect((await belt('bootstrap bare')).stderr).toMatch(
      /Cannot bootstrap bare: the agent requires systemd, but this is Debian.* with sshd as PID 1/,
    );
    expect((await belt('rm --yes bare')).code).toBe(0);
    await sh('docker', ['rm', '-fv', id]);
  });

  test('gives a cloned host its own identity, and rejects one host at two addresses', async () => {
    const address = host.publicIpv4 ?? '';
    const other = address.replace(/\d+$/, '250');
    await runAsRoot(`ip address add ${other}/16 dev eth0`);
    writeHostConfig(`user: root}\n    - {name: mg2, address: ${other}`);
    const engine = (spec: string): void =>
      writeFileSync(path.join(folder, '.belt/site/config.yml'), `engine: ${spec}\n`);
    engine('none');
    expect((await belt('bootstrap mg0')).stdout).toMatch(/^mg0: done: /);
    const copy = await cloneHost(host);
    writeHostConfig(`user: root}\n    - {name: mg1, address: ${copy.address}}\n    - {name: mg2, address: ${other}`);
    expect((await belt('create any mg1 mg2')).code).toBe(0);
    const twice = await belt('bootstrap mg2');
    expect([twice.code, twice.stderr]).toEqual([
      1,
      expect.stringContaining('mg2 and mg0 are the same host at two addresses') as string,
    ]);
    // Take the lock the way apt does, to simulate unattended upgrades.
    await sh('docker', ['exec', '-d', copy.id, 'perl', '-e', HOLD_LISTS]);
    engine('docker');
    const created = await belt('bootstrap mg1');
    expect([created.code, created.stdout]).toEqual([
      0,
      expect.stringMatching(/^mg1: done: remove the identity of mg0, /),
    ]);
    const aptLog = await sh('docker', ['exec', copy.id, 'cat', '/root/apt.log']);
    expect(aptLog.stdout).toMatch(/Could not get lock \S+lists\/lock. It is held by process \d+ \(perl\)/);
    expect(created.stderr).toMatch(/the same \/etc\/machine-id as mg0/);
    expect((await belt('bootstrap mg1 --dry-run')).stdout).toBe('mg1: nothing to do\n');
    expect((await belt('--host mg1 docker version')).stdout).toMatch(/Client:[\s\S]*Server:/);
  });

  test('merges engine_config into daemon.json, restarts only on request, and rolls back on failure', async () => {
    const configure = (config: object): void =>
      writeFileSync(path.join(folder, '.belt/site/config.yml'), `engine_config: ${JSON.stringify(config)}\n`);
    const file = '/etc/docker/daemon.json';
    const engineInfo = async (format: string): Promise<string> =>
      (await belt(`--host mg1 docker info --format '{{${format}}}'`)).stdout.trim();
    await belt(`exec mg1 -- 'mkdir -p /etc/docker; echo "{\\"log-opts\\":{\\"max-size\\":\\"5m\\"}}" >${file}'`);
    const mirrors = { 'registry-mirrors': ['http://10.9.9.9:5000'] };
    configure(mirrors);
    expect((await belt('bootstrap mg1')).code).toBe(0);
    expect(await engineInfo('.RegistryConfig.Mirrors')).toBe('[http://10.9.9.9:5000/]');
    configure({ ...mirrors, 'log-driver': 'local' });
    expect((await belt('bootstrap mg1')).stderr).toMatch(/log-driver in engine_config requires a restart/);
    expect(await engineInfo('.LoggingDriver')).toBe('json-file');
    expect((await belt('bootstrap --restart-engine mg1')).code).toBe(0);
    expect(await engineInfo('.LoggingDriver')).toBe('local');
    configure({ ...mirrors, 'log-driver': 'local', 'storage-driver': 'nonsense' });
    expect((await belt('bootstrap --restart-engine mg1')).stderr).toMatch(/rejected engine_config: .*nonsense/);
    expect(await engineInfo('.LoggingDriver')).toBe('local');
    expect(JSON.parse((await belt(`exec mg1 -- cat ${file}`)).stdout)).toEqual({
      'log-opts': { 'max-size': '5m' },
      'registry-mirrors': ['http://10.9.9.9:5000'],
      'log-driver': 'local',
    });
    // Without an earlier file, the engine returns to its defaults.
    await belt(`exec mg1 -- mv ${file} ${file}.saved`);
    expect((await belt('bootstrap --restart-engine mg1')).stderr).toMatch(/rejected engine_config: .*nonsense/);
    expect((await belt('exec mg1 -- systemctl is-active docker')).stdout.trim()).toBe('active');
    await belt(`exec mg1 -- mv ${file}.saved ${file}`);
  });

  test.each([
    {
      step: 'service',
      before: 'systemctl disable -q belt-agent; rm /etc/systemd/system/belt-agent.service',
      failing: 'enable*belt-agent',
      result: 'systemctl is-enabled belt-agent',
    },
    {
      step: 'proxy',
      before: 'install -D /dev/null /etc/systemd/system/docker.service.d/belt-proxy.conf',
      failing: 'daemon-reload',
      result: '[ "$(systemctl show -p NeedDaemonReload --value docker)" = no ]',
    },
    {
      step: 'mesh',
      before: 'systemctl disable -q belt-mesh; rm /opt/belt/mesh',
      failing: 'enable*belt-mesh',
      result: 'systemctl is-enabled belt-mesh',
    },
  ])('a rerun finishes the $step step, which failed after it had changed its files', async (row) => {
    const { step, before, failing, result } = row;
    const run = async (script) => (await belt(`exec mg1 -- ${quoteWord(script)}`)).code;
    const file = '/usr/local/bin/systemctl';
    const wrapper = `#!/bin/sh\ncase "$*" in ${failing}) exit 1 ;; esac\nexec /usr/bin/systemctl "$@"`;
    writeFileSync(path.join(folder, '.belt/site/config.yml'), '');
    expect(await run(`${before}; echo '${wrapper}' >${file}; chmod +x ${file}`)).toBe(0);

    const failed = await belt('bootstrap mg1');
    expect(await run(`rm ${file}`)).toBe(0);
    expect(failed.code).toBe(1);
    expect(await run(`test -e /var/lib/belt/unfinished.${step}`)).toBe(0);

    expect((await belt('bootstrap mg1')).code).toBe(0);
    expect(await run(result)).toBe(0);
    expect((await belt('bootstrap mg1 --dry-run')).stdout).toBe('mg1: nothing to do\n');
  });

  /** Clones the host's current disk into a container on the same network. */
  async function cloneHost(
    { id }: Machine,
    options: readonly string[] = MACHINE_FLAGS,
    command: readonly string[] = [],
  ): Promise<{ id: string; address: string }> {
    const runDocker = async (...args: string[]): Promise<string> => {
      const output = await sh('docker', args);
      expect(output.code, output.stderr).toBe(0);
      return output.stdout.trim();
    };
    const image = await runDocker('commit', id);
    images.push(image);
    const network = await runDocker(
      'inspect',
      '--format',
      '{{range $name, $_ := .NetworkSettings.Networks}}{{$name}}{{end}}',
      id,
    );
    const created = await runDocker('run', '-d', '--network', network, ...options, image, ...command);
    const at = await runDocker(
      'inspect',
      '--format',
      '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}',
      created,
    );
    await until('sshd of the copy', 60_000, async () => (await owner.ssh(at, 'true')).code === 0);
    return { id: created, address: at };
  }
});
