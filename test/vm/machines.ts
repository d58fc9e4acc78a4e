/**
 * Software-emulated virtual machines on a host bridge. Their own kernel provides what container machines may lack:
 * IPVS, encrypted overlay networks, kernel WireGuard and cgroup v2.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, openSync, rmSync } from 'node:fs';
import { once } from 'node:events';
import path from 'node:path';

import { HOST, run } from '../lab/namespaces.ts';
import type { Disk } from './disk.ts';

const BRIDGE = 'belt-vm';
const MEMORY_MB = 1024;
/** With these two features the guest copies memory with `rep movsb`, which QEMU emulates one byte at a time. */
const CPU = 'max,-erms,-fsrm';
/** Machines without Docker Engine install it from this host's package sources. */
const masquerade = (action: '-A' | '-D'): string =>
  `iptables -t nat ${action} POSTROUTING -s 10.77.0.0/24 ! -o ${BRIDGE} -j MASQUERADE`;

/** Machines that have a kernel of their own. Each has a number. */
export interface Machines {
  /** The address at which this host reaches the machine. */
  addressOf(at: number): string;
  /** Creates the network. */
  open(): Promise<void>;
  start(at: number): Promise<void>;
  kill(at: number): Promise<void>;
  close(): Promise<void>;
}

export class VirtualMachines implements Machines {
  readonly #disk: Disk;
  /** The authorized_keys entry for root. */
  readonly #key: string;
  readonly #folder = mkdtempSync('/var/cache/belt-vm/run-');
  readonly #running = new Map<number, ChildProcess>();

  constructor(disk: Disk, key: string) {
    this.#disk = disk;
    this.#key = key;
  }

  /** The address of the machine with this number, 0 to 99. */
  addressOf(at: number): string {
    return `10.77.0.${at + 11}`;
  }

  async open(): Promise<void> {
    await run(
      HOST,
      `ip link del ${BRIDGE} 2>/dev/null || true
ip link add ${BRIDGE} up type bridge
ip address add 10.77.0.1/24 dev ${BRIDGE}
${masquerade('-D')} 2>/dev/null || true
${masquerade('-A')}`,
    );
  }

  /** Creates the machine, or restarts it with its existing disk. */
  async start(at: number, disk: Disk = this.#disk, memoryMb: number = MEMORY_MB): Promise<void> {
    const [tap, overlay] = [`belt-vm${at}`, path.join(this.#folder, `disk${at}`)];
    await run(
      HOST,
      `[ -e ${overlay} ] || qemu-img create -q -f qcow2 -F raw -b ${disk.disk} ${overlay}
ip link del ${tap} 2>/dev/null || true
ip tuntap add ${tap} mode tap; ip link set ${tap} master ${BRIDGE} up`,
    );
    const settings = {
      name: `vm${at}`,
      address: this.addressOf(at),
      key: Buffer.from(this.#key).toString('base64'),
    };
    const kernelArgs = [
      'root=/dev/vda rw console=ttyS0 TERM=dumb quiet net.ifnames=0 mitigations=off systemd.show_status=false',
      'init_on_alloc=0 nowatchdog tsc=reliable',
      // QEMU reuses translated code only if a program is loaded at the same address each time.
      'norandmaps',
      ...Object.entries(settings).map(([name, value]) => `belt.${name}=${value}`),
    ];
    const mac = `52:54:00:77:00:${(at + 16).toString(16)}`;
    const log = openSync(path.join(this.#folder, `console${at}`), 'a');
    const child = spawn(
      'qemu-system-x86_64',
      [
        ...['-accel', 'tcg,tb-size=512', '-cpu', CPU, '-m', `${memoryMb}`, '-display', 'none', '-serial', 'stdio'],
        ...['-kernel', disk.kernel, '-initrd', disk.initrd, '-append', kernelArgs.join(' ')],
        ...['-drive', `file=${overlay},if=virtio,cache=unsafe`],
        ...[
          '-netdev',
          `tap,id=n,ifname=${tap},script=no,downscript=no,vnet_hdr=off`,
          '-device',
          `virtio-net-pci,netdev=n,mac=${mac}`,
        ],
      ],
      { stdio: ['ignore', log, log] },
    );
    this.#running.set(at, child);
  }

  /** Cuts the machine's power. */
  async kill(at: number): Promise<void> {
    const child = this.#running.get(at);
    this.#running.delete(at);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }

  async close(): Promise<void> {
    const all = [...this.#running.keys()];
    await Promise.all(all.map((at) => this.kill(at)));
    const links = [...all.map((at) => `belt-vm${at}`), BRIDGE];
    await run(HOST, [...links.map((link) => `ip link del ${link}`), masquerade('-D')].join('\n'));
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
