/** Decides whether `belt doctor` passes. Pure. */
import { SEVERITIES, type Severity } from '../../planning/problems/problem.ts';
import { type Diagnosis, failsStrict } from './advice.ts';
import type { FindingDocument } from './findings.ts';

export interface Standard {
  readonly strict: boolean;
  readonly failOn: Severity | undefined;
}

/** These findings mean that belt could not look. */
const BLIND: readonly string[] = ['silent swarm', 'cloud is down'];

/**
 * A check that could not run always fails, and so does a critical problem. A finding about machines fails unless `failOn`
 * is `critical`, because it counts as a warning.
 */
export function passes(
  findings: readonly FindingDocument[],
  { advice, unchecked }: Diagnosis,
  { strict, failOn }: Standard,
): boolean {
  if (unchecked.length > 0 || findings.some(({ finding }) => BLIND.includes(finding))) return false;
  if (strict && (findings.length > 0 || advice.some(failsStrict))) return false;
  if (findings.length > 0 && failOn !== 'critical') return false;

  return advice.every(({ level }) => SEVERITIES.indexOf(level) > SEVERITIES.indexOf(failOn ?? 'critical'));
}
