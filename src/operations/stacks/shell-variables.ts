/**
 * Decides between a variable of the shell and a stored one. direnv exports a project's `.env` unasked, while a pipeline
 * passes its image tag on purpose, so neither value may win by default.
 */
import { BeltError } from '../../errors.ts';
import { controlsTools } from '../../planning/variables/env-file.ts';
import { allValues, type StackStore, type Values } from '../../planning/variables/store.ts';
import type { VariableUsage } from '../../planning/variables/usage.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { shellValues } from './project-variables.ts';

export type ShellChoice = 'stored' | 'shell';

interface Project {
  readonly store: StackStore;
  readonly usage: VariableUsage;
  /** The variables of `--env-file`, which replace the stored ones. */
  readonly given: Values;
}

/** The stored variables that the project would get from the shell with another value. */
export function shellConflicts(ws: WorkspaceView, { store, usage, given }: Project): string[] {
  const stored = new Map([...store.files.flatMap(({ inherited }) => inherited), ...allValues(store)]);
  return [...shellValues(ws, usage)]
    .filter(([name, value]) => stored.has(name) && value !== (given.get(name) ?? stored.get(name)))
    .map(([name]) => name)
    .toSorted();
}

/** Throws `usage` without an answer. */
export async function askShellChoice(
  ws: WorkspaceView,
  names: readonly string[],
  { asks }: { readonly asks: boolean },
): Promise<ShellChoice> {
  const differs = names.length === 1 ? 'differs from the stored value' : 'differ from the stored values';
  const fact = `${names.join(', ')} in your shell ${differs}.`;
  const message = `${fact} Use the stored values? (Recommended: yes)`;
  const answer = asks ? await ws.listener.choose?.({ code: 'stored_variables', message, default: true }) : null;
  if (answer != null) return answer ? 'stored' : 'shell';

  throw new BeltError('usage', `${fact} Nothing was changed.`, {
    hint: "Pass --variables stored to use the stored values, or --variables shell to use the shell's.",
  });
}

/** The workspace without these variables of the shell. Throws `config` for one that Docker itself reads. */
export function hideShellVariables(ws: WorkspaceView, names: readonly string[]): WorkspaceView {
  const required = names.filter((name) => controlsTools(name) && name !== 'COMPOSE_FILE');
  if (required.length > 0)
    throw new BeltError(
      'config',
      `Cannot use the stored ${required.join(', ')}, which can select a program or a daemon`,
      {
        hint: 'Give the variable another name in the Compose file.',
      },
    );

  return ws.with(
    {},
    { env: Object.fromEntries(Object.entries(ws.ports.env).filter(([name]) => !names.includes(name))) },
  );
}
