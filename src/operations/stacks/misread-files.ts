/** Refuses the env files on this computer from which Compose has read another value than the one that is written. */
import path from 'node:path';

import { misreadings } from '../../planning/variables/misreadings.ts';
import { referencesIn } from '../../planning/variables/statements.ts';
import { DOT_ENV } from '../../planning/variables/store.ts';
import type { VariableUsage } from '../../planning/variables/usage.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { refuseMisreadings } from './compose-probe.ts';
import { readText } from './compose-sources.ts';
import type { LoadedProject } from './read-compose.ts';

/** Throws `config` with each file, line and variable. */
export function refuseMisreadFiles({ ports }: WorkspaceView, loaded: LoadedProject, usage: VariableUsage): void {
  const { request, project, variables, folder, allUnset: unset } = loaded;
  const hasInvalidText = JSON.stringify([project, variables]).includes('\ufffd');

  const whole = usage.files
    .filter(({ kind, pattern }) => kind !== 'content' && !request.stored?.files?.has(pattern))
    .map(({ kind, pattern }) => ({ file: pattern, text: readText(pattern), isRaw: kind === 'raw' }));
  const referred = new Set(whole.flatMap(referencesIn));
  const isUsed = (name: string): boolean => usage.mentioned.has(name) || referred.has(name);

  // With stored variables, `readEnvFiles()` has checked these.
  const given = request.envFiles.length > 0 ? request.envFiles : [path.join(folder, DOT_ENV)];
  const interpolated = request.stored === undefined ? given.map((file) => path.resolve(ports.cwd, file)) : [];

  const titleOf = (file: string): string => path.relative(ports.cwd, file);
  refuseMisreadings([
    ...whole.flatMap((one) => misreadings(titleOf(one.file), one, { unset, hasInvalidText })),
    ...interpolated.flatMap((file) =>
      misreadings(titleOf(file), { text: readText(file) }, { unset, hasInvalidText, isUsed }),
    ),
  ]);
}
