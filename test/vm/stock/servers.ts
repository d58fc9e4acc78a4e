/**
 * Servers as people rent them: Debian 13 with its own kernel (IPVS, cgroup v2), Docker, the sudo user `admin`, ufw with
 * `limit ssh`, a caching resolver and 1 GB of memory, behind the network of `network.ts`. The kernel is user-mode Linux,
 * which runs as a process and computes at the host's speed.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { sh, until } from '../../e2e/stage.ts';
import { HOST, run } from '../../lab/namespaces.ts';
import type { Machines } from '../machines.ts';
import type { StockDisk } from './images.ts';
import { CloudNetwork, CONSOLE_ADDRESS, SLOTS } from './network.ts';

const MEMORY_MB = 1024;
/** A server cannot move to an idle CPU, so its session gets a larger share of its own than other tests do. */
const WITH_PRIORITY = '[ ! -e /proc/self/autogroup ] || echo -5 >/proc/self/autogroup; exec "$@"';
/** Disks are stored in memory, so that other tests' writes do not delay a server's flushes. */
const folderOf = (network: CloudNetwork): string => `/dev/shm/${network.name}`;

/**
 * The CPU for the server with this number. Each system call in a server switches between two of this host's processes,
 * which is several times faster on one CPU than across two.
 */
function cpuOf(at: number): number {
  const [, list] = /^Cpus_allowed_list:\s*(.+)$/m.exec(readFileSync('/proc/self/status', 'utf8'));
  const cpus = list.split(',').flatMap((range) => {
    const [first, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, step) => first + step);
  });
  return cpus[(process.pid + at) % cpus.length];
}

function isAbandoned(folder: string): boolean {
  const file = path.join(folder, 'owner');
  return existsSync(file) && !existsSync(`/proc/${readFileSync(file, 'utf8')}`);
}

/** Reserves the first network that no running process uses. */
function claimNetwork(): CloudNetwork {
  for (let slot = 0; slot < SLOTS; slot += 1) {
    const network = new CloudNetwork(slot);
    const folder = folderOf(network);
    if (isAbandoned(folder)) rmSync(folder, { recursive: true, force: true });

    try {
      mkdirSync(folder);
    } catch (error) {
      if (error.code === 'EEXIST') continue;
      throw error;
    }
    writeFileSync(path.join(folder, 'owner'), String(process.pid));
    return network;
  }
  throw new Error(`All ${SLOTS} networks for stock servers are in use`);
}

export class StockServers implements Machines {
  readonly network = claimNetwork();
  readonly #folder = folderOf(this.network);
  readonly #running = new Map<number, ChildProcess>();
  readonly #disk: StockDisk;
  /** The private key of `admin`. Its public key is next to it. */
  readonly #keyFile: string;
  readonly #delayMs: number;

  /** `delayMs` is the round trip between a server and the operator. */
  constructor(disk: StockDisk, keyFile: string, { delayMs = 100 } = {}) {
    this.#disk = disk;
    this.#keyFile = keyFile;
    this.#delayMs = delayMs;
  }

  /** The public address of the server with this number, 0 to 19. Its host name is `vps` and the number. */
  addressOf(at: number): string {
    return this.network.addressesOf(at).public;
  }

  async open(): Promise<void> {
    await this.network.close();
    await this.network.open();
  }

  /**
   * Creates the server, or powers it on with its existing disk. Resolves when it has booted. `files` replaces files on
   * the disk first, by their paths.
   */
  async start(at: number, { memoryMb = MEMORY_MB, image = this.#disk, files = {} } = {}): Promise<void> {
    const tap = await this.network.attach(at);
    const disk = path.join(this.#folder, `disk${at}`);
    if (!existsSync(disk)) await run(HOST, `cp --sparse=always ${image.disk} ${disk}`);
    for (const [file, text] of Object.entries(files)) {
      writeFileSync(`${disk}.file`, text);
      await run(
        HOST,
        `printf 'cd ${path.dirname(file)}\\nrm %s\\nwrite ${disk}.file %s\\n' ${path.basename(file)} ${path.basename(file)} | debugfs -w -f - ${disk}`,
      );
    }

    const addresses = this.network.addressesOf(at);
    const settings = {
      name: `vps${at}`,
      address: addresses.private,
      address6: addresses.ipv6,
      delay: this.#delayMs,
      key: readFileSync(`${this.#keyFile}.pub`, 'base64'),
    };
    const kernelArgs = [
      `mem=${memoryMb}M uml_dir=/run umid=vps${at} ubd0=/run/disk${at} root=/dev/ubda rw con=null con0=null,fd:1`,
      `vec0:transport=tap,ifname=${tap},depth=128,gro=1,mac=52:54:00:77:00:${(at + 16).toString(16)}`,
      // Node.js uses io_uring, which corrupts the memory of this kernel.
      'sysctl.kernel.io_uring_disabled=2',
      ...Object.entries(settings).map(([name, value]) => `belt.${name}=${value}`),
    ];
    const script = `cd ${image.kernel}
rm -rf ${this.#folder}/vps${at}
mount --rbind /dev dev; mount -t proc proc proc; mount --bind ${this.#folder} run
HOME=/run TMPDIR=/dev/shm setsid --wait sh -c '${WITH_PRIORITY}' sh \\
  taskset -c ${cpuOf(at)} chroot . /linux.uml ${kernelArgs.join(' ')} || true`;

    // The kernel has many processes. Their PID namespace ends them all, also when this process is killed.
    const args = ['--pdeathsig', 'KILL', 'nsenter', `--net=${this.network.namespace}`];
    args.push('unshare', '--mount', '--pid', '--kill-child', 'sh', '-ec', script);
    const log = openSync(path.join(this.#folder, `console${at}`), 'a');
    const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' };
    this.#running.set(at, spawn('setpriv', args, { stdio: ['ignore', log, log], env }));
    await this.booted(at);
  }

  /** Waits until sshd answers, and Docker if it is installed. */
  async booted(at: number): Promise<void> {
    const script = 'if command -v docker; then docker version; else uname; fi';
    await until(`vps${at} has booted`, 300_000, () => this.run(at, script)).catch((error) => {
      throw new Error(`${error.message}\n${this.console(at).slice(-3000)}`);
    });
  }

  /** Shuts the server down cleanly. Resolves when it has booted again. */
  async reboot(at: number): Promise<void> {
    const bootId = () => this.run(at, 'cat /proc/sys/kernel/random/boot_id', { timeoutMs: 30_000 });
    const before = await bootId();
    // The shutdown may cut the connection before ssh has the exit code. The boot ID shows whether it has happened.
    await this.run(at, 'systemctl reboot', { timeoutMs: 30_000 }).catch(() => undefined);
    await until(`vps${at} has rebooted`, 300_000, async () => (await bootId()) !== before);
  }

  /**
   * Runs a script as root, without delay and unaffected by `limit ssh`. `inputFile` is its stdin. Returns stdout, and
   * throws if it fails.
   */
  async run(at: number, script: string, { timeoutMs = 120_000, inputFile = '/dev/null' } = {}): Promise<string> {
    const options = ['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'ConnectTimeout=20', 'LogLevel=ERROR'];
    const ssh = ['ssh', '-F', 'none', '-b', CONSOLE_ADDRESS, '-i', this.#keyFile, ...options.map((one) => `-o${one}`)];
    const command = `sudo sh -ec '${script.replaceAll("'", `'\\''`)}'`;
    const args = [`--net=${this.network.namespace}`, ...ssh, `admin@${this.network.addressesOf(at).private}`, command];

    const { code, stdout, stderr } = await sh('sh', ['-c', 'exec nsenter "$@" <"$0"', inputFile, ...args], {
      timeoutMs,
    });
    if (code !== 0) throw new Error(`vps${at}: exit ${code} from ${script}\n${stdout}${stderr}`);
    return stdout.trimEnd();
  }

  /** The kernel's and systemd's output. */
  console(at: number): string {
    return readFileSync(path.join(this.#folder, `console${at}`), 'utf8');
  }

  /** Cuts the server's power. */
  async kill(at: number): Promise<void> {
    const child = this.#running.get(at);
    this.#running.delete(at);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;

    child.kill('SIGKILL');
    await once(child, 'exit');
    // The kernel's processes end a moment later, and hold the tap device and the lock on the disk until then.
    const isReleased = async () => /NO-CARRIER/.test(await run(this.network.namespace, `ip link show tap${at}`));
    await until(`vps${at} is off`, 60_000, isReleased);
  }

  /** Cuts the server's power and deletes its disk. */
  async destroy(at: number): Promise<void> {
    await this.kill(at);
    rmSync(path.join(this.#folder, `disk${at}`), { force: true });
  }

  async close(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((at) => this.kill(at)));
    await this.network.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
