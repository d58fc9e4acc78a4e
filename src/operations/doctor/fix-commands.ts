/** Lists the distinct commands that fix the findings of `belt doctor`. Pure. */
import { compressNames } from '../../range/compress.ts';
import { nameProblem } from '../../range/names.ts';
import { quoted } from '../../hint.ts';
import type { FindingDocument } from './findings.ts';

export const calledIn = ({ name, region }: FindingDocument): string => name ?? region ?? '';

/** Returns each fix command once, with the names that it applies to. */
export function fixCommandsOf(findings: readonly FindingDocument[]): [way: string, of: string][] {
  // Commands that differ only in the machine name are merged into one with a range.
  const general = ({ next, name }: FindingDocument): string =>
    next.endsWith(` ${name}`) ? `${next.slice(0, -String(name).length)}RANGE` : next;
  return [...Map.groupBy(findings, general)].map(([way, of]) => {
    const names = of.map(calledIn);
    const all = names.every((name) => nameProblem(name) === null)
      ? compressNames(names)
      : of.map((one) => calledIn(one) || (one.id ?? '-')).join(', ');
    return [way.replace('RANGE', () => quoted(all)), all];
  });
}
