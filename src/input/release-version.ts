/** Compares the version numbers of belt's releases. Pure. */

/** Whether release `latest` is newer than `current`. False unless both versions consist of three numbers. */
export function isNewer(latest: string, current: string): boolean {
  const [a, b] = [latest, current].map((text) => /^(\d{1,5})\.(\d{1,5})\.(\d{1,5})$/.exec(text)?.slice(1).map(Number));
  const at = a?.findIndex((part, index) => part !== b?.[index]) ?? -1;
  return a !== undefined && b !== undefined && at >= 0 && (a[at] ?? 0) > (b[at] ?? 0);
}

/** The version without the commit. A build has the form `VERSION` or `VERSION+COMMIT`. */
export const releaseOf = (build: string): string => build.split('+')[0] ?? '';

export const isBefore = (build: string, other: string): boolean => isNewer(releaseOf(other), releaseOf(build));

export function oldestVersion(first: string, others: Iterable<string>): string {
  let oldest = first;
  for (const build of new Set(others)) if (isBefore(build, oldest)) oldest = build;
  return oldest;
}
