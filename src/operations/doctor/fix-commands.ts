/** Lists the distinct commands that fix the findings of `belt doctor`. Pure. */
import { compressNames } from '../../range/compress.ts';
import { nameProblem } from '../../range/names.ts';
import { quoted } from '../../hint.ts';
import type { FindingDocument } from './findings.ts';

export const subjectOf = ({ name, region }: FindingDocument): string => name ?? region ?? '';

/** Returns each fix command once, with the names that it applies to. */
export function fixCommandsOf(findings: readonly FindingDocument[]): [command: string, of: string][] {
  // Commands that differ only in the machine name are merged into one with a range.
  const commandTemplate = ({ next, name }: FindingDocument): string =>
    next.endsWith(` ${name}`) ? `${next.slice(0, -String(name).length)}RANGE` : next;
  return [...Map.groupBy(findings, commandTemplate)].map(([command, group]) => {
    const names = group.map(subjectOf);
    const all = names.every((name) => nameProblem(name) === null)
      ? compressNames(names)
      : group.map((one) => subjectOf(one) || (one.id ?? '-')).join(', ');
    return [command.replace('RANGE', () => quoted(all)), all];
  });
}
