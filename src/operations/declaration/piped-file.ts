/** Reads a cluster file from stdin (`-f -`) or from a pipe (`-f <(…)`). */
import { statSync } from 'node:fs';
import path from 'node:path';

import type { ConfigFile } from '../../config/config-file.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import { decodeUserText, readUserText } from '../../files/user-text.ts';
import { LIMITS } from '../../input/limits.ts';
import type { Ports } from '../../workspace/workspace.ts';

/** A pipe can be read only once, but `apply` reads its file again whenever it replans. Keyed by the command's stdin. */
const alreadyRead = new WeakMap<object, Map<string, ConfigFile>>();

/** Returns null if the argument names an ordinary file. Throws `usage` if stdin is a terminal or too long. */
export async function readPiped(ports: Ports, fileArg: string): Promise<ConfigFile | null> {
  const file = path.resolve(ports.cwd, fileArg);
  if (fileArg !== '-' && !isPipe(file)) return null;

  const command = ports.readStdin ?? ports;
  const files = alreadyRead.get(command) ?? new Map<string, ConfigFile>();
  const read =
    files.get(fileArg) ?? (fileArg === '-' ? await fromStdin(ports) : { name: fileArg, content: readUserText(file) });
  alreadyRead.set(command, files.set(fileArg, read));
  return read;
}

/** Only the shell's anonymous pipes. A named pipe may belong to another user, so it gets the checks of any file. */
function isPipe(file: string): boolean {
  const isDescriptor = /^\/(dev\/stdin|(dev|proc\/self)\/fd\/\d+)$/.test(file);
  return isDescriptor && statSync(file, { throwIfNoEntry: false })?.isFIFO() === true;
}

async function fromStdin({ readStdin }: Ports): Promise<ConfigFile> {
  try {
    const text = (await readStdin?.(LIMITS.fileBytes.max)) ?? '';
    return { name: 'stdin', content: decodeUserText(Buffer.from(text)) };
  } catch (cause) {
    if (!isBeltError(cause, 'usage')) throw cause;
    throw new BeltError('usage', 'Failed to read the cluster file from stdin, which is a terminal or too long', {
      cause,
      hint: 'Pipe the file to belt, or pass its path to --file.',
    });
  }
}
