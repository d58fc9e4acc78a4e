/**
 * `belt docker stack deploy` and `stack config`. The docker client resolves variables and file references where it
 * runs, so a Compose file that has any is deployed by the client on this computer, never by the one on the manager.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';

import { BeltError } from '../../errors.ts';
import type { MachineRecord } from '../../state/state.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { ENGINE_PORT } from '../../net/ports.ts';
import type { ExitStatus } from '../../ssh/channel.ts';
import { localClientVersion } from '../../swarm/upgrade/engine-clients.ts';
import { routesOf } from '../../workspace/access/routes.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { composeFiles, isFile } from './local-files.ts';
import { runAttached } from '../../concurrency/subprocess.ts';

const STDIN_BYTES_MAX = 16 * 1024 * 1024;

/** Why a Compose file needs this computer's environment or files; null if its text alone is enough. */
export async function localDependency(text: string): Promise<string | null> {
  const { parse } = await import('yaml');
  try {
    return dependencyIn(parse(text, { merge: true, logLevel: 'error' }), []);
  } catch {
    // Docker's parser may still accept the file.
    return text.includes('$') ? 'it may use variables' : null;
  }
}

function dependencyIn(value: unknown, keys: readonly string[]): string | null {
  const [section, , field, entry] = keys;
  const isOf = (name: string): boolean => section === 'services' && field === name;
  if (isOf('env_file') || (['secrets', 'configs'].includes(section ?? '') && field === 'file'))
    return `it reads a file for ${keys.slice(0, 3).join('.')}`;
  if (
    isOf('environment') &&
    keys.length === 4 &&
    (value === null || (/^\d+$/.test(entry ?? '') && !String(value).includes('=')))
  )
    return `it takes the variable ${value ?? entry} from the environment`;
  if (typeof value === 'string') {
    const variable = /\$\{?(\w+)/.exec(value.replaceAll('$$', ''))?.[1];
    if (variable !== undefined) return `it uses the variable ${variable}`;
    return isOf('volumes') && /^[.~]/.test(value) ? `it mounts the relative path ${value.split(':')[0]}` : null;
  }
  if (typeof value !== 'object' || value === null) return null;
  for (const [key, inner] of Object.entries(value)) {
    const found = dependencyIn(inner, [...keys, key]);
    if (found !== null) return found;
  }
  return null;
}

export type StackRoute =
  /** The manager's client runs it; `stdin` replaces the operator's, which has been read. */
  | { readonly where: 'manager'; readonly stdin: string | null }
  | { readonly where: 'here'; readonly stdin: string | null; readonly reason: string };

/** Decides where a docker command runs. Warns about Compose files that only the manager has. */
export async function routeStack(ws: WorkspaceView, words: readonly string[], machine: string): Promise<StackRoute> {
  const { cwd, readStdin } = ws.ports;
  const files = composeFiles(words);
  const remote = files.filter((file) => file !== '-' && !isFile(file, cwd));
  if (remote.length > 0) {
    const message = `${remote.join(', ')} is not on this computer. docker reads it on ${machine}, with the variables of ${machine}.`;
    if (remote.length < files.length) throw new BeltError('usage', `${remote.join(', ')}: file not found`);
    ws.tell('remote_environment', message);
    return { where: 'manager', stdin: null };
  }
  const stdin = files.includes('-') ? ((await readStdin?.(STDIN_BYTES_MAX)) ?? '') : null;
  const [file] = files;
  if (file === undefined) return { where: 'manager', stdin };
  if (files.length > 1) return { where: 'here', stdin, reason: 'it consists of several files' };
  const reason = await localDependency(stdin ?? readOrEmpty(path.resolve(cwd, file)));
  return reason === null ? { where: 'manager', stdin } : { where: 'here', stdin, reason };
}

/** An unreadable file is reported when it is sent. */
function readOrEmpty(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

/** Runs this computer's docker client against the machine's engine. Throws `refused` if that is not possible. */
export async function runLocalDocker(
  ws: WorkspaceView,
  words: readonly string[],
  machine: MachineRecord,
  { stdin, reason }: StackRoute & { readonly where: 'here' },
): Promise<ExitStatus> {
  const { cwd, env, signal } = ws.ports;
  const refuse = (why: string, hint: string): BeltError =>
    new BeltError('refused', `The Compose file must be read on this computer because ${reason}, but ${why}.`, { hint });
  const { host: address, isTunneled } = (await routesOf(ws)).to(machine);
  if (address === null || isTunneled)
    throw refuse(
      `the local docker client cannot reach ${machine.name}`,
      'Use a Compose file without variables or file references.',
    );
  if ((await localClientVersion(env, signal)) === null)
    throw refuse('docker is not installed here', 'Install the Docker CLI: https://docs.docker.com/engine/install/');
  const { caCertificate, operatorCertificate, operatorKey } = ws.cluster().files;
  const connection = [
    ...['--host', `tcp://${joinHostPort(address, ENGINE_PORT)}`, '--tlsverify'],
    ...['--tlscacert', caCertificate, '--tlscert', operatorCertificate, '--tlskey', operatorKey],
  ];
  return runAttached('docker', [...connection, ...words], { cwd, env, signal, input: stdin ?? undefined });
}
