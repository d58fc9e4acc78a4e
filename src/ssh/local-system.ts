/** The facts about this computer that an OpenSSH configuration can depend on. */
import { spawnSync } from 'node:child_process';
import { BlockList, isIP } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';

import type { HostQuery } from './config-text.ts';

/** How long a command of `Match exec` or a DNS lookup may take, ms. */
const EXEC_MS = 30_000;
/** Node.js has no synchronous lookup, so a child process does it. */
const LOOKUP = "require('node:dns').lookup(process.argv[1], (error) => process.exit(error ? 1 : 0))";

type LocalSystem = Omit<HostQuery, 'host' | 'given' | 'home' | 'env' | 'include'>;

export function localSystem(env: HostQuery['env']): LocalSystem {
  const options = { env, stdio: 'ignore', timeout: EXEC_MS } as const;
  return {
    localUser: env['USER'] || env['LOGNAME'] || 'root',
    localHost: hostname(),
    uid: process.getuid?.() ?? 0,
    succeeds: (command) => spawnSync(command, { ...options, shell: env['SHELL'] || true }).status === 0,
    resolves: (name) =>
      spawnSync(process.execPath, ['-e', LOOKUP, '--', name], { ...options, argv0: 'node' }).status === 0,
    version: () =>
      /^OpenSSH_[^\s,]+/.exec(String(spawnSync('ssh', ['-V'], { env, timeout: EXEC_MS }).stderr))?.[0] ?? '',
    isLocalNetwork,
  };
}

function isLocalNetwork(block: string): boolean {
  const [address = '', bits] = block.split('/');
  const [family, most] = isIP(address) === 6 ? (['ipv6', 128] as const) : (['ipv4', 32] as const);
  if (isIP(address) === 0 || !/^\d+$/.test(bits ?? '0') || Number(bits) > most) return false;
  const list = new BlockList();
  list.addSubnet(address, Number(bits ?? most), family);
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .some((own) => own.family.toLowerCase() === family && list.check(own.address, family));
}
