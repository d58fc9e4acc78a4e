/** A machine's packages except the engine's own: how many are outdated, and updating them. */
import { rootCommand } from '../../bootstrap/login.ts';
import { BeltError, cmd, type HintInput } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { renderShell } from '../../files/template.ts';
import { runScript } from '../client/machine-script.ts';
import type { SwarmAccess } from '../client/access.ts';

export interface SystemState {
  /** Packages that have a newer version. */
  readonly outdated: number;
  /** Whether a reboot is required, for example after a kernel update. */
  readonly needsReboot: boolean;
}

/** Timeouts for listing and updating packages, in ms. */
const TIMEOUT_MS = { look: 300_000, update: 1_800_000 } as const;

/** The advice after a failed check for updates, which writes no log. */
export const repositoryHint = ({ name }: Machine): HintInput => ({
  commands: [cmd`belt swarm upgrade --os ${name} --dry-run`],
  text: `Check the package sources of ${name}, and its proxy or NAT gateway.`,
});

/** A script that runs `script` and, if that succeeds, lists or patches containerd and runc. */
export function withRuntimes(script: string, action: 'look' | 'update'): string {
  const prelude = `${action === 'update' ? renderShell('system/apt.sh') : ''}${renderShell('system/dnf.sh')}`;
  return `${prelude}(\n${script}) || exit\n${renderShell('system/runtimes.sh', { act: action })}`;
}

/** Parses the output of `system/updates.sh`. Returns null for an unsupported package manager. Pure. */
export function readSystem(text: string): SystemState | null {
  const [, old] = /^old (\d+)$/m.exec(text) ?? [];
  const runtimes = new Set(text.match(/^outdated \S+$/gm)).size;
  return old === undefined ? null : { outdated: Number(old) + runtimes, needsReboot: /^restart yes$/m.test(text) };
}

/** Checks for or installs package updates. Throws `usage` for an unsupported package manager. */
export async function systemState(
  access: SwarmAccess,
  machine: Machine,
  action: 'look' | 'update',
): Promise<SystemState> {
  const { name } = machine;
  const output = await runScript(access, machine, {
    script: withRuntimes(renderShell('system/updates.sh', { act: action }), action),
    ms: TIMEOUT_MS[action],
    action: action === 'look' ? 'check for package updates' : 'update packages',
    hint: action === 'look' ? repositoryHint(machine) : cmd`${rootCommand(machine)} tail /var/lib/belt/packages.log`,
  });
  const state = readSystem(output);
  if (state !== null) return state;
  throw new BeltError('usage', `Cannot update packages on ${name}: apt or dnf is required`, {
    machine: name,
    hint: { commands: [cmd`belt swarm drain ${name}`], text: 'Drain the node and update it manually.' },
  });
}
