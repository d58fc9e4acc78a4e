/** Ranges of a command line → names, with the traps of shells watched. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError } from '../errors.ts';
import { expandRanges } from '../range/expand.ts';
import type { WorkspaceView } from './workspace.ts';

/**
 * A shell turns `node[1:10]` into `node1` where a file of that name lies: a bare name that is a file here may be meant
 * as a range.
 */
export interface RangeOptions {
  /** Refuse (unless forced) what would only be warned about: for what cannot be undone. */
  readonly refuseFiles?: { readonly force: boolean };
}

const LAST_DIGIT = /\d(?=\D*$)/;

/** The names. Throws `range`, or `refused` for a bare name that is a file here. */
export function readRanges(ctx: WorkspaceView, texts: readonly string[], options: RangeOptions = {}): string[] {
  const names = expandRanges(texts);
  // A shell replaces each pair of brackets with one of its digits, so no range turns into a name without a digit.
  const files = texts.filter(
    (text) => /^[a-z0-9-]+$/.test(text) && LAST_DIGIT.test(text) && existsSync(path.join(ctx.ports.cwd, text)),
  );
  const [first] = files;
  if (first !== undefined) {
    const example = first.replace(LAST_DIGIT, '[$&:10]');
    const message = `'${first}' is also a file in this directory, so your shell may have expanded a range such as ${example} to it`;
    const exact = files.map((name) => `'${name.replace(LAST_DIGIT, '[$&]')}'`).join(' ');
    if (options.refuseFiles?.force === false)
      throw new BeltError('refused', message, {
        hint: `Quote the range. If you meant exactly ${files.join(' ')}, write ${exact} with the quotes.`,
      });
    if (options.refuseFiles === undefined) ctx.tell('range_is_file', `${message}. Quote the range.`);
  }
  return names;
}

/** The one name that `text` stands for. Throws `usage` for a range of several: `limit` says why it must be one. */
export function readName(ctx: WorkspaceView, text: string, limit: string): string {
  const [name = '', ...others] = readRanges(ctx, [text]);
  if (others.length === 0) return name;
  throw new BeltError('usage', `'${text}' matches ${others.length + 1} machines, but ${limit}`);
}
