/** A problem as the page shows it. Pure. */
import { type Problem, problemDocument } from '../../../planning/problems/problem.ts';
import type { Problem as ProblemView } from '../model.ts';

export function problemView(problem: Problem): ProblemView {
  const { id, severity, subject, message, commands } = problemDocument(problem);
  const { kind, name = '' } = subject ?? {};
  return {
    id,
    severity,
    title: message,
    detail: problem.cause === undefined ? null : `Caused by ${problem.cause}`,
    commands,
    subject: kind === 'node' || kind === 'service' ? { kind, name } : null,
    nodes: kind === 'node' ? [name] : [],
  };
}
