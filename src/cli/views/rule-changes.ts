/** Prints the firewall rules that a command has changed. */
import type { RuleChange } from '../../provision/firewall.ts';

export const describeRuleChanges = (changes: readonly RuleChange[]): string[] =>
  changes.flatMap(({ region, added, removed }) => [
    ...added.map((rule) => `${region}: opened ${rule}`),
    ...removed.map((rule) => `${region}: closed ${rule}`),
  ]);
