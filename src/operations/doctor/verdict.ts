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

/** A finding about machines counts as a warning. Without `failOn`, any such finding fails. */
export function passes(
  findings: readonly FindingDocument[],
  { advice, unchecked }: Diagnosis,
  { strict, failOn }: Standard,
): boolean {
  if (failOn === undefined && !strict) return findings.length === 0;
  if (unchecked.length > 0 || findings.some(({ finding }) => BLIND.includes(finding))) return false;
  if (strict && (findings.length > 0 || advice.some(failsStrict))) return false;
  if (failOn === undefined) return true;

  const fails = (level: Severity): boolean => SEVERITIES.indexOf(level) <= SEVERITIES.indexOf(failOn);
  return !(findings.length > 0 && fails('warning')) && !advice.some(({ level }) => fails(level));
}
