/** `KEY=VALUE` arguments. Secrets are not accepted inline, because the process list and shell history expose them. */
import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, type HintInput } from '../errors.ts';
import { isSecretKey } from '../config/config-problem.ts';
import { variableName } from '../config/variables.ts';
import type { Ports } from './workspace.ts';

const SECRET_BYTES_MAX = 65_536;

/** Reads secrets from stdin (`KEY=-`) or a private file (`KEY=@FILE`). Throws `usage` for a non-empty inline secret. */
export async function fetchSecrets(assignments: readonly string[], ports: Ports): Promise<string[]> {
  const fetched: string[] = [];
  let isRead = false;
  for (const assignment of assignments) {
    const [key, value] = split(assignment);
    if (value === '' || !isSecretKey(key)) fetched.push(assignment);
    else if (value === '-') {
      if (isRead) throw new BeltError('usage', 'Only one secret can be read from stdin', { hint: secretHint(key) });
      isRead = true;
      fetched.push(`${key}=${oneLine(key, await readStdin(key, ports))}`);
    } else if (value.startsWith('@'))
      fetched.push(`${key}=${oneLine(key, readPrivateFile(path.resolve(ports.cwd, value.slice(1))))}`);
    else
      throw new BeltError('usage', `${key} is a secret and must not be passed on the command line`, {
        hint: secretHint(key),
      });
  }
  return fetched;
}

function split(assignment: string): [key: string, value: string] {
  const equals = assignment.indexOf('=');
  return equals < 1 ? [assignment, ''] : [assignment.slice(0, equals), assignment.slice(equals + 1)];
}

function secretHint(key: string): HintInput {
  const [first = '', second] = key.split('.');
  // Without a block prefix, only the configuration can determine which driver the key belongs to.
  const variable = second === undefined ? '' : ` You can also set $${variableName(second, first)}.`;
  const text = `Use ${key}=- to read it from stdin, or ${key}=@FILE for a file with mode 0600.${variable}`;
  return { commands: [cmd`belt cluster update ${key}=-`], text };
}

async function readStdin(key: string, ports: Ports): Promise<string> {
  if (ports.readStdin === undefined)
    throw new BeltError('usage', `Cannot read ${key}: stdin is not available`, { hint: secretHint(key) });
  return ports.readStdin(SECRET_BYTES_MAX);
}

/** Reads a private file. Throws `usage` if another user could have read or written it. */
function readPrivateFile(file: string): string {
  let descriptor: number | null = null;
  try {
    descriptor = openSync(file, 'r');
    const { mode, uid, size } = fstatSync(descriptor);
    if ((mode & 0o077) !== 0)
      throw new BeltError('usage', `${file} is readable by other users`, { hint: cmd`chmod 600 ${file}` });
    const self = process.getuid?.() ?? uid;
    if (uid !== self && uid !== 0)
      throw new BeltError('usage', `${file} is owned by another user`, { hint: 'Copy it to a file that you own.' });
    if (size > SECRET_BYTES_MAX)
      throw new BeltError('usage', `${file} is too large`, { hint: 'The file must contain only the secret.' });
    return readFileSync(descriptor, 'utf8');
  } catch (error) {
    if (error instanceof BeltError) throw error;
    throw new BeltError(
      'usage',
      `Failed to read ${file}: ${(error as NodeJS.ErrnoException).code ?? 'unknown error'}`,
      {
        cause: error,
        hint: cmd`ls -l ${file}`,
      },
    );
  } finally {
    if (descriptor !== null) closeSync(descriptor);
  }
}

function oneLine(key: string, text: string): string {
  const value = text.replace(/\r?\n$/, '');
  if (value === '' || /[\r\n]/.test(value))
    throw new BeltError('usage', `${key} must be a single line with only the secret`, { hint: secretHint(key) });
  return value;
}
