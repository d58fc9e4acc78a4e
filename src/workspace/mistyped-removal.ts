/** Removing something that does not exist succeeds, so that a command can be rerun. A typo must not succeed. */
import { BeltError } from '../errors.ts';
import type { HintInput } from '../hint.ts';
import { noteRemovals, type RemovalKey, wasRemoved } from '../state/removals.ts';
import { mistypedFor, stemOf } from './unknown-machines.ts';
import type { WorkspaceView } from './workspace.ts';

type Kind = 'machine' | 'stack' | 'snapshot';

/** Another number is never taken for a typo, so one key covers a whole range. */
const keyOf = (ws: WorkspaceView, kind: Kind, name: string): RemovalKey => `${kind}/${ws.clusterName}/${stemOf(name)}`;

export function noteRemoval(ws: WorkspaceView, kind: Kind, names: readonly string[]): void {
  // A deploy token has no project directory.
  if (ws.choice.grant !== undefined) return;
  noteRemovals(
    ws.home,
    [...new Set(names.map(stemOf))].map((stem) => keyOf(ws, kind, stem)),
  );
}

/** Throws if one of the `absent` names resembles an existing one, and was not removed from this project. */
export function refuseMistyped(
  ws: WorkspaceView,
  kind: Kind,
  { absent, existing, hint }: { absent: readonly string[]; existing: readonly string[]; hint: HintInput },
): void {
  for (const name of absent) {
    const suggestion = existing.includes(name) ? null : mistypedFor(name, existing);
    if (suggestion === null || wasRemoved(ws.home, keyOf(ws, kind, name))) continue;

    const subject = `${kind.charAt(0).toUpperCase()}${kind.slice(1)} ${name}`;
    throw new BeltError(
      kind === 'machine' ? 'unknown_machine' : 'failed',
      `${subject} not found in cluster ${ws.clusterName}. Did you mean ${suggestion}? Nothing was changed.`,
      { hint },
    );
  }
}
