/** Runs scripts as root on a machine over SSH, with a timeout. */
import { asRoot } from '../../bootstrap/login.ts';
import { withTimeLimit } from '../../concurrency/time-limit.ts';
import { BeltError, type HintInput } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { SwarmAccess } from './access.ts';

export interface ScriptRequest {
  readonly script: string;
  /** The timeout in ms. */
  readonly ms: number;
  /** The action, for the error message: `upgrade Docker Engine`. */
  readonly action: string;
  readonly hint: HintInput;
}

/** Returns the script's stdout. Throws `timeout`, or `remote_command` with the last lines of stderr. */
export async function runScript(
  {
    connections,
    signal: stop,
  }: { readonly connections: Pick<SwarmAccess['connections'], 'connect'>; readonly signal: AbortSignal },
  machine: Machine,
  { script, ms, action, hint }: ScriptRequest,
): Promise<string> {
  const limit = { ms, action: `${action} on ${machine.name}`, machine: machine.name, hint };
  const { code, stdout, stderr } = await withTimeLimit(limit, stop, async (signal) => {
    await using connection = await connections.connect(machine, signal);
    return await connection.exec(asRoot(machine, script), { signal });
  });
  if (code === 0) return stdout;
  const why = stderr.trim().split('\n').slice(-3).join('; ') || 'no reason given';
  throw new BeltError('remote_command', `Failed to ${action} on ${machine.name}: ${why}`, {
    machine: machine.name,
    hint,
  });
}

/** Reboots a machine just after the script exits. For hosts whose power belt cannot control. */
export const REBOOT = '(sleep 1; systemctl reboot || reboot) </dev/null >/dev/null 2>&1 &';
