/** Orders the services of a release by `depends_on`. Pure. */
import { extensionOf, NEEDS, type Need, type StackFile } from './compose.ts';

export interface Wave {
  /** What must be true of other services before the wave starts. */
  readonly needs: ReadonlyMap<string, Need>;
  readonly services: readonly string[];
}

/**
 * Splits the `active` services into waves. With `migrateFirst`, a service that no migration depends on waits for all of
 * them, even if the file does not say so, because it may run the new code too.
 */
export function planWaves(file: StackFile, active: readonly string[], migrateFirst: boolean): Wave[] {
  const declared = (name: string): [string, Need][] =>
    Object.entries(extensionOf(file.services[name]).needs ?? {}).filter(([other]) => other in file.services);
  /** The dependencies of `names`, followed through the services that `passes` accepts. */
  const reach = (names: readonly string[], passes: (name: string) => boolean): [string, Need][] => {
    const seen = new Set(names);
    for (const name of seen) for (const [other] of declared(name)) if (passes(other)) seen.add(other);
    return [...seen].flatMap(declared);
  };
  const migrations = active.filter((name) => extensionOf(file.services[name]).role === 'migration');
  const early = new Set([...migrations, ...reach(migrations, () => true).map(([name]) => name)]);
  const needsOf = (name: string): [string, Need][] => [
    // Swarm's DNS knows only healthy tasks, and a migration gets one attempt.
    ...reach([name], (other) => !active.includes(other)).map(([other, need]): [string, Need] => [
      other,
      need === 'started' && migrations.includes(name) ? 'healthy' : need,
    ]),
    ...(migrateFirst && !early.has(name) ? migrations.map((job): [string, Need] => [job, 'completed']) : []),
  ];
  const waves: Wave[] = [];
  for (let left = active; left.length > 0;) {
    const ready = left.filter((name) => needsOf(name).every(([other]) => !left.includes(other)));
    // Compose rejects cycles, so only an edited release record can have one.
    if (ready.length === 0) return [...waves, { needs: new Map(), services: left }];
    const needs = ready.flatMap(needsOf).toSorted(([, a], [, b]) => NEEDS.indexOf(a) - NEEDS.indexOf(b));
    waves.push({ needs: new Map(needs), services: ready });
    left = left.filter((name) => !ready.includes(name));
  }
  return waves;
}
