/** The hint for missing credentials. Pure. */
import { cmd } from '../errors.ts';
import type { Command } from '../hint.ts';

/** The command that reads variables without echo, which keeps secrets out of command lines and shell history. */
export function askFor(...names: string[]): Command {
  return names.flatMap((name) => cmd`&& read -rs ${name} && export ${name}`).slice(1);
}
