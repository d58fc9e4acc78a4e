/** Reads a configuration file, and determines its name for messages. */
import path from 'node:path';

import { BeltError } from '../errors.ts';
import { readUserText } from '../files/user-text.ts';
import type { ConfigFile } from '../config/config-file.ts';
import { keepHeapSmall } from './small-heap.ts';

/** Above this many characters, the parser's garbage would double the memory in use. */
const LARGE_FILE = 100_000;

/** Returns null if the file does not exist. Throws `config` if it cannot be read. */
export function readConfig(file: string, cwd: string): ConfigFile | null {
  try {
    const shown = path.relative(cwd, file);
    const content = readUserText(file);
    if (content.length > LARGE_FILE) keepHeapSmall();
    return { name: shown.startsWith('../../..') ? file : shown, content };
  } catch (error) {
    if (error instanceof BeltError) throw error;
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw new BeltError('config', `Failed to read ${file}`, { cause: error, hint: 'Check its permissions.' });
  }
}
