/** The authorization table as src/swarm-agent/README.md shows it: the calls, grouped by who may make them. */
import { CALLERS, CALLS, type Caller, type CallName } from '../../../src/swarm-agent/protocol/calls.ts';

function callersOf(name: CallName): string {
  const roles: readonly Caller[] = CALLS[name].roles;
  return CALLERS.filter((caller) => roles.includes(caller)).join(', ');
}

export function renderAuthTable(): string {
  const groups = Map.groupBy(Object.keys(CALLS) as CallName[], callersOf);
  const rows = [...groups].map(([callers, names]) => `| ${callers} | \`${names.join('`, `')}\` |`);
  return ['| Callers | Calls |', '| --- | --- |', ...rows].join('\n');
}
