/**
 * Keeps belt's logins from getting the operator banned by a tool that `cloud_init` installs, such as fail2ban. Such tools
 * count failures over ten minutes, and common settings ban at the third. sshd logs a refused root login twice, so belt
 * repeats no rejected login in that time, in any command of this user.
 */
import { hash } from 'node:crypto';
import { appendFileSync, readFileSync, rmSync } from 'node:fs';

import { attempt } from 'es-toolkit';

import { BeltError, isBeltError } from '../../errors.ts';
import { machineUid } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { BAN_TOOLS } from '../../provision/first-boot/cloud-config.ts';
import { privateKeyOf, type SshConnection, type SshConnectOptions } from '../../ssh/client.ts';
import { historyFile } from '../../ssh/dial.ts';

const WINDOW_MS = 600_000;

export interface Rejection {
  readonly at: number;
  /** Identifies the user and the key. */
  readonly login: string;
}

/** When the login may be tried again, or null for now. One that was never rejected may be the remedy. Pure. */
export function blockedUntil(rejections: readonly Rejection[], login: string, now: number): number | null {
  const last = rejections.findLast((one) => one.login === login && one.at <= now);
  return last !== undefined && now < last.at + WINDOW_MS ? last.at + WINDOW_MS : null;
}

/** Like the history of connections, the count is only a hint, so a temporary directory that is unusable stops no login. */
const ifPossible = <T>(act: () => T): T | null => attempt(act)[1];

function readRejections(file: () => string): Rejection[] {
  const lines = ifPossible(() => readFileSync(file(), 'utf8'))?.split('\n') ?? [];
  return lines.map((line) => line.split(' ')).map(([at, login = '']) => ({ at: Number(at), login }));
}

/** A folder without the file cannot rule it out. */
const mayBan = (cloudInit: string): boolean =>
  BAN_TOOLS.test(ifPossible(() => readFileSync(cloudInit, 'utf8')) ?? 'fail2ban');

/** Makes one attempt, unless it could cause a ban. A rejection names `cloudInit`, the path of the user's file. */
export async function logInWithoutBan(
  machine: Machine,
  cloudInit: string,
  options: SshConnectOptions,
  logIn: () => Promise<SshConnection>,
): Promise<SshConnection> {
  const file = (): string => historyFile(`rejections ${machineUid(machine)} ${machine.createdAt}`);
  const login = hash('sha256', `${options.user} ${privateKeyOf(options).publicKey}`).slice(0, 16);
  const rejected = (message: string, { retryable = false, waitMs = 0 }): BeltError => {
    const cause = `The user may not exist, or cloud_init (${cloudInit}) may have disabled its SSH login`;
    const wait = ` To avoid a ban, belt does not repeat this login for ${Math.ceil(waitMs / 60_000)} min, unless you delete ${ifPossible(file)}.`;
    const hint = `Set ssh_user to a user that can log in.${waitMs > 0 ? wait : ''}`;
    return new BeltError('ssh_auth', `${message}. ${cause}`, { machine: machine.name, retryable, hint });
  };

  const rejections = readRejections(file);
  const until = blockedUntil(rejections, login, Date.now());
  if (until !== null)
    throw rejected(`${machine.name} has rejected the SSH key for user ${options.user}`, { waitMs: until - Date.now() });

  try {
    const connection = await logIn();
    if (rejections.some((one) => one.login === login)) ifPossible(() => rmSync(file()));
    return connection;
  } catch (error) {
    if (!isBeltError(error, 'ssh_auth')) throw error;

    if (!mayBan(cloudInit)) throw rejected(error.message, { retryable: error.retryable });

    ifPossible(() => appendFileSync(file(), `${Date.now()} ${login}\n`));
    throw rejected(error.message, { waitMs: WINDOW_MS });
  }
}
