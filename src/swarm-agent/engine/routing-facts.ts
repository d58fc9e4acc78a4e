/**
 * Checks what Docker sets up in the kernel only when it starts: its firewall rules, and IP forwarding. A restart of
 * `nftables.service` or a `sysctl --system` can undo either, and Docker does not notice.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';

import { tryProgram } from '../../concurrency/subprocess.ts';
import type { RoutingFault } from '../../schemas/engine-facts.ts';

const PROGRAM = { timeoutMs: 2_000, env: { PATH: '/usr/sbin:/sbin:/usr/bin:/bin', LC_ALL: 'C' } } as const;

/** How long a good result is reused for the agent's reports, ms. */
const VALID_MS = 60_000;

const readText = (file: string): Promise<string | null> => readFile(file, 'utf8').catch(() => null);

export interface RoutingState {
  /** The output of `iptables -S` for each built-in chain that jumps into Docker's. Null if it is unknown. */
  readonly chains: readonly (string | null)[];
  /** The value of `net.ipv4.ip_forward`. */
  readonly forwarding: string | null;
}

/** Whether `daemon.json` or the daemon's command line has turned the option off. */
const isOff = (settings: string, option: string): boolean =>
  new RegExp(`"${option}"\\s*:\\s*false|--${option}=(false|0)\\b`).test(settings);

/** `settings` is the text of `daemon.json` and of the daemon's command line. */
export function routingFault({ chains, forwarding }: RoutingState, settings: string): RoutingFault | null {
  const usesIptables = !isOff(settings, 'iptables') && !/firewall-backend["=:\s]+nftables/.test(settings);
  if (usesIptables && chains.some((rules) => rules !== null && !/ -j DOCKER/.test(rules))) return 'no-rules';
  return forwarding?.trim() === '0' && !isOff(settings, 'ip-forward') ? 'no-forwarding' : null;
}

async function readChain(table: string, chain: string): Promise<string | null> {
  const { stdout, stderr, code } = await tryProgram('iptables', ['-w', '1', '-t', table, '-S', chain], PROGRAM);
  // A warning about legacy tables means that Docker's rules may be in the other backend.
  return code === 0 && !/legacy/.test(stderr + stdout) ? stdout : null;
}

/** Null if the daemon is not the usual systemd unit, or has a configuration file of its own. */
async function readSettings(): Promise<string | null> {
  const { stdout } = await tryProgram('systemctl', ['show', '-p', 'MainPID', '--value', 'docker.service'], PROGRAM);
  const command = /^[1-9]\d*$/.test(stdout.trim()) ? await readText(`/proc/${stdout.trim()}/cmdline`) : null;
  if (command === null || command.includes('--config-file')) return null;
  return `${command.replaceAll('\0', ' ')}\n${(await readText('/etc/docker/daemon.json')) ?? ''}`;
}

/** Null if nothing is missing, or if belt cannot tell. Docker adds its rules with its first bridge. */
async function readRoutingFault(): Promise<RoutingFault | null> {
  if (!existsSync('/sys/class/net/docker_gwbridge')) return null;

  const chains = [await readChain('nat', 'PREROUTING'), await readChain('filter', 'FORWARD')];
  const state = { chains, forwarding: await readText('/proc/sys/net/ipv4/ip_forward') };
  if (routingFault(state, '') === null) return null;

  const settings = await readSettings();
  return settings === null ? null : routingFault(state, settings);
}

export class RoutingCheck {
  #passedAt = Number.NEGATIVE_INFINITY;

  /** Without `isFresh`, a recent check that has passed is not repeated, because each one starts two programs. */
  async read({ isFresh }: { readonly isFresh: boolean }): Promise<RoutingFault | null> {
    if (!isFresh && performance.now() - this.#passedAt < VALID_MS) return null;

    const fault = await readRoutingFault();
    this.#passedAt = fault === null ? performance.now() : Number.NEGATIVE_INFINITY;
    return fault;
  }
}
