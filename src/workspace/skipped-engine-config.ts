/** Warns about new nodes whose Docker Engine was already running, and so lacks some keys of `engine_config`. */
import type { Bootstrapped } from '../bootstrap/bootstrap-machine.ts';
import type { Outcome } from '../errors.ts';
import { compressNames } from '../range/compress.ts';
import { beltCommand } from './hints/command-line.ts';
import type { WorkspaceView } from './workspace.ts';

/** Prints one warning for all machines. A machine that needed no change was reported by its first bootstrap. */
export function warnOfSkippedConfig(ws: Pick<WorkspaceView, 'tell'>, outcomes: readonly Outcome<Bootstrapped>[]): void {
  const skippedKeys = (outcome: Outcome<Bootstrapped>): readonly string[] =>
    outcome.ok && outcome.value.planned.length > 0 ? (outcome.value.skippedConfig ?? []) : [];
  const affected = outcomes.filter((outcome) => skippedKeys(outcome).length > 0);
  if (affected.length === 0) return;

  const range = compressNames(affected.map(({ name }) => name));
  const keys = [...new Set(affected.flatMap(skippedKeys))].join(', ');
  const command = beltCommand(['bootstrap', '--restart-engine', range]);
  ws.tell(
    'engine_config_skipped',
    `engine_config (${keys}) was not applied on ${range}, because that requires a restart of Docker Engine. Run: ${command}`,
  );
}
