/** Shows long lists in the user's pager. */
import { spawnSync } from 'node:child_process';

import { printable } from './printable.ts';

/** Pages lines with BELT_PAGER, PAGER or `less`. Returns false if that is empty or cannot run, so the caller prints. */
export function page(lines: readonly string[], env: Readonly<Record<string, string | undefined>>): boolean {
  const pager = env['BELT_PAGER'] ?? env['PAGER'] ?? 'less';
  if (pager === '' || pager === 'cat') return false;
  const { status } = spawnSync('/bin/sh', ['-c', `command -v ${pager.split(' ')[0]} >/dev/null && ${pager}`], {
    input: `${lines.map(printable).join('\n')}\n`,
    stdio: ['pipe', 'inherit', 'inherit'],
    env: { LESS: 'FRX', ...env },
  });
  return status === 0;
}
