/**
 * Follows the first boot of a machine that belt has created with the user's `cloud_init` file.
 *
 * That boot may restart sshd with other settings, enable a firewall and reboot, all after belt has first logged in. belt
 * therefore waits for its end, and logs in again before it installs anything. It then reads cloud-init's result.
 */
import { CLOUD_INIT_LOG, describeCloudInitErrors } from '../../bootstrap/cloud-init-errors.ts';
import type { Said } from '../../bootstrap/conversation.ts';
import { openShell, rootCommand } from '../../bootstrap/login.ts';
import { monotonicMs } from '../../concurrency/clock.ts';
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import { runsUserData } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Report } from '../../machines/progress.ts';
import type { SshConnection } from '../../ssh/client.ts';
import type { SwarmAccess } from './access.ts';

/** How long a first boot may take, ms. An upgrade of all packages is slow on a small machine, but an outage cannot wait. */
const BOOT_MS = { usual: 1_200_000, recovery: 300_000 } as const;
/** How long a machine may take to return from a reboot, ms. */
const RETURN_MS = 180_000;
/** The machine reports every second, ms. */
const SILENCE_MS = 60_000;
/** A boot can drop several connections: at each restart of sshd, at a reboot, and while it shuts down. */
const LOSSES_MAX = 8;

type Access = Pick<SwarmAccess, 'connections' | 'signal' | 'cloudInit' | 'onDefect'>;

export interface FirstBootOptions {
  /** Records on the machine that the operator accepts it, whatever cloud-init has done. */
  readonly accepts?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
  readonly report: Report;
}

/** `changed` means that the boot has ended, or dropped the connection, since the login. */
type Observation =
  | { readonly state: 'ended'; readonly errors: string | null }
  | { readonly state: 'changed' }
  | { readonly state: 'late' };

export const hasFirstBoot = ({ cloudInit }: Pick<Access, 'cloudInit'>, { driver }: Machine): boolean =>
  cloudInit !== undefined && runsUserData(driver);

/** Returns a login that was made after the first boot. Throws `remote_command` or `timeout` if that boot has failed. */
export async function connectAfterFirstBoot(
  access: Access,
  machine: Machine,
  options: FirstBootOptions,
): Promise<SshConnection> {
  const limitMs = access.onDefect === undefined ? BOOT_MS.usual : BOOT_MS.recovery;
  const deadline = monotonicMs() + limitMs;

  if (options.accepts && options.dryRun) return access.connections.connect(machine, access.signal);

  for (let attempt = 0; ; attempt += 1) {
    const { connection, pinned } = await logIn(access, machine, { isAgain: attempt > 0 });
    try {
      await pinned;
      const seen = await observe(connection, machine, { ...options, deadline, signal: access.signal });
      if (seen.state === 'late') reportDefect(access, machine, lateError(machine, limitMs));
      if (seen.state === 'ended' && seen.errors !== null) reportDefect(access, machine, failure(machine, seen.errors));
      if (seen.state !== 'changed') return connection;
      if (attempt === LOSSES_MAX) throw unstableError(machine);
    } catch (error) {
      if (!mayBeRestart(error) || attempt === LOSSES_MAX) {
        await connection.close();
        throw error;
      }
    }
    await connection.close();
    options.report({ note: `${machine.name}: logging in again` });
  }
}

/** A restart of sshd or of the machine can also break the replacement of the host key, or the start of a shell. */
function mayBeRestart(error: unknown): boolean {
  if (!isBeltError(error) || error.reason === CLOUD_INIT_FAILED) return false;
  return ['unreachable', 'remote_command', 'no_shell'].includes(error.code);
}

async function logIn({ connections, signal, cloudInit }: Access, machine: Machine, { isAgain }: { isAgain: boolean }) {
  try {
    return await connections.connectAtOnce(machine, signal, isAgain ? RETURN_MS : undefined, { forceLogin: isAgain });
  } catch (error) {
    if (!isBeltError(error, 'unreachable') || machine.status === 'off') throw error;

    const { code, message, reason, hint } = error;
    const cause = `cloud_init (${cloudInit}) may have closed port 22, or moved sshd to another port`;
    throw new BeltError(code, `${message}. ${cause}`, { machine: machine.name, reason, hint, cause: error });
  }
}

async function observe(
  connection: SshConnection,
  machine: Machine,
  { accepts, report, deadline, signal }: FirstBootOptions & { deadline: number; signal: AbortSignal },
): Promise<Observation> {
  const functions = renderShell('system/first-boot.sh') + renderShell('system/cloud-init-errors.sh');
  const shell = await openShell(connection, machine, signal);
  try {
    await shell.send(functions + renderShell('bootstrap/await-first-boot.sh', { accepts: accepts ? 'yes' : '' }));

    const lines: Said[] = [];
    let awaited: string | undefined;
    for (;;) {
      const said = await shell.hear(SILENCE_MS, signal);
      if (typeof said === 'string' || (said.word === 'end' && awaited !== undefined)) return { state: 'changed' };
      if (said.word === 'end') return { state: 'ended', errors: describeCloudInitErrors(lines) };
      if (said.word !== 'waiting') {
        lines.push(said);
        continue;
      }

      if (monotonicMs() > deadline) return { state: 'late' };
      if (said.rest !== awaited)
        report({ note: `${machine.name}: waiting for ${said.rest === 'cloud-init' ? 'cloud-init' : 'the reboot'}` });
      awaited = said.rest;
    }
  } finally {
    shell.close();
  }
}

const CLOUD_INIT_FAILED = 'cloud_init_failed';

const acceptCommand = ({ name }: Machine) => cmd`belt bootstrap --accept-cloud-init ${name}`;

function reportDefect({ onDefect }: Access, machine: Machine, error: BeltError): void {
  if (onDefect === undefined) throw error;

  const { code, message, reason } = error;
  onDefect(machine.name, new BeltError(code, message, { machine: machine.name, reason, hint: acceptCommand(machine) }));
}

function defectDetails(machine: Machine, text: string) {
  const commands = [cmd`${rootCommand(machine)} tail -n 50 ${CLOUD_INIT_LOG}`, acceptCommand(machine)];
  return { machine: machine.name, reason: CLOUD_INIT_FAILED, hint: { commands, text } };
}

function failure(machine: Machine, errors: string): BeltError {
  const text = `To recreate it, correct cloud_init and run belt rm ${machine.name}.`;
  return new BeltError(
    'remote_command',
    `cloud-init failed on ${machine.name}: ${errors}`,
    defectDetails(machine, text),
  );
}

function lateError(machine: Machine, limitMs: number): BeltError {
  const message = `Timed out after ${limitMs / 60_000} minutes waiting for cloud-init on ${machine.name}`;
  return new BeltError('timeout', message, defectDetails(machine, 'To wait again, rerun the command.'));
}

function unstableError({ name }: Machine): BeltError {
  return new BeltError('unreachable', `${name} keeps dropping its connections during its first boot`, {
    machine: name,
    hint: { rerun: true },
  });
}
