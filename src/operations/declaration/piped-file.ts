/** Reads a cluster file from stdin (`-f -`) or from a pipe (`-f <(…)`). */
import { statSync } from 'node:fs';
import path from 'node:path';

import type { ConfigFile } from '../../config/config-file.ts';
import { isDescriptor, STDIN_NAME } from '../../config/config-problem.ts';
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
  refuseUnusable(read);
  return read;
}

/** How `terraform output` prints a string without `-raw`: as a here-document, or in quotes. */
const QUOTED_OUTPUT = /^(<<EOT\n|"([^"\\]|\\.)*"\s*$)/;

/** Throws `config` for the mistakes of the command that writes to the pipe. */
function refuseUnusable({ name, content }: ConfigFile): void {
  if (content.trim() === '')
    throw new BeltError('config', `The cluster file from ${name} is empty`, {
      hint: 'Check that the command which prints it succeeds.',
    });
  if (QUOTED_OUTPUT.test(content))
    throw new BeltError('config', `The cluster file from ${name} is a quoted string`, {
      hint: 'Print it without quotes, as terraform output -raw does.',
    });
}

/** Only the shell's anonymous pipes. A named pipe may belong to another user, so it gets the checks of any file. */
function isPipe(file: string): boolean {
  return isDescriptor(file) && statSync(file, { throwIfNoEntry: false })?.isFIFO() === true;
}

async function fromStdin({ readStdin }: Ports): Promise<ConfigFile> {
  try {
    const text = (await readStdin?.(LIMITS.fileBytes.max)) ?? '';
    return { name: STDIN_NAME, content: decodeUserText(Buffer.from(text)) };
  } catch (cause) {
    if (!isBeltError(cause, 'usage')) throw cause;
    throw new BeltError('usage', 'Failed to read the cluster file from stdin, which is a terminal or too long', {
      cause,
      hint: 'Pipe the file to belt, or pass its path to --file.',
    });
  }
}
