/** Turns what the phases of a cluster restore have found into its warnings and its error. */
import { assert, BeltError, cmd } from '../../../errors.ts';
import { formatCommand, formatHint, type Hint } from '../../../hint.ts';
import { outcomeError } from '../../../machines/outcome-error.ts';
import { compressNames } from '../../../range/compress.ts';
import type { Restored } from '../../../swarm/recovery/restore.ts';
import { volumeFailure, type VolumeOutcome } from '../volume-outcome.ts';
import type { Restore } from './context.ts';

export interface RestoreResult extends Restored {
  readonly volumes: readonly VolumeOutcome[];
  /** Everything that is not back. */
  readonly failure: BeltError | null;
}

export function resultOf(restore: Restore): RestoreResult {
  const { source, findings, data } = restore;
  assert(findings.nodes !== null, 'a finished restore has activated its managers');
  const nodes = { ...findings.nodes, joined: [...findings.nodes.joined, ...findings.unstarted] };
  const volumes = data.outcomes;
  const lost = lostError(outcomeError([...nodes.rejoined, ...nodes.joined], 'recovered'), volumeFailure(volumes));

  const warnings = [...findings.warnings];
  if (source.full !== null && nodes.silent.length > 0)
    warnings.push(
      `${compressNames(nodes.silent)} did not respond. Start the machines, and run ${formatCommand(cmd`belt ${source.record.resume}`)} to rejoin them before belt apply replaces them.`,
    );

  // A file never has the SSH key, so its restore does not promise access.
  const { lockedOut } = findings;
  if (source.full === null && lockedOut !== null)
    warnings.push(`${lockedOut.message} ${formatHint(lockedOut.hint ?? '')}`);

  const failure = source.full === null ? fileFailure(restore, lost) : fullFailure(restore, lost);
  return { ...nodes, volumes, warnings: [...warnings, ...source.warnings], failure };
}

/** The error for the nodes and volumes that were not recovered. */
function lostError(nodes: BeltError | null, data: BeltError | null): BeltError | null {
  if (nodes === null || data === null) return nodes ?? data;
  return new BeltError('partly', `${nodes.message}\n${data.message}`, { hint: { rerun: true } });
}

function fileFailure({ findings }: Restore, lost: BeltError | null): BeltError | null {
  const problems = [...findings.failures, ...findings.health.problems];
  if (lost !== null || problems.length === 0) return lost;
  return new BeltError('partly', problems.join('\n'), { hint: cmd`belt swarm status` });
}

/** The commands that repair SSH access come first, because the other problems may follow from it. */
function fullFailure({ source, findings, data }: Restore, lost: BeltError | null): BeltError | null {
  const { lockedOut, failures, health } = findings;
  const problems = [...(lost === null ? [] : [lost.message]), ...failures, ...health.problems];
  if (problems.length === 0) return lockedOut;

  // Only this command takes the same data again. The backup's ID would also take what latest has passed over.
  const resume = cmd`belt ${source.record.resume}`;
  let text = `Fix the cause, and ${lockedOut === null ? 'continue the restore' : `run ${formatCommand(resume)}`}.`;
  if (data.outcomes.some(({ status }) => status === 'failed'))
    text +=
      ' To use another backup of one volume, add --volume. To start without it, run belt deploy --allow-data-loss.';
  if (lockedOut === null)
    return new BeltError('partly', problems.join('\n'), {
      hint: { commands: [resume], text, verbatim: true },
    });

  const hint: Hint = { commands: lockedOut.hint?.commands ?? [], text: `${lockedOut.hint?.text} ${text}` };
  return new BeltError('partly', [lockedOut.message, ...problems].join('\n'), { hint });
}
